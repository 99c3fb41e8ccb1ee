package badgerstore

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// BenchmarkBulk measures how long the largest commands block the applier: revoking a lease and
// deleting a range. "Cold" is after a restart, with empty caches.
func BenchmarkBulk(b *testing.B) {
	revoke := &command.Command{Op: &command.Command_LeaseRevoke{LeaseRevoke: &kvpb.LeaseRevokeRequest{Id: 1}}}
	deletion := &command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte("many/"), RangeEnd: []byte("many0")}}}
	for _, of := range []struct {
		name  string
		lease int64
		c     *command.Command
	}{{"lease", 1, revoke}, {"range", 0, deletion}} {
		for _, cold := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/cold=%v", of.name, cold), func(b *testing.B) {
				b.StopTimer()
				for range b.N {
					m := newBulk(b)
					m.apply(&command.Command{Op: &command.Command_LeaseGrant{LeaseGrant: &kvpb.LeaseGrantRequest{Id: 1, TtlMillis: 1000}}})
					m.fill(api.MaxLeaseKeys, of.lease)
					if cold {
						m.reopen()
					}
					runtime.GC()
					before := threadTime(b)
					b.StartTimer()
					m.apply(of.c)
					b.StopTimer()
					b.ReportMetric(float64(threadTime(b)-before)/api.MaxLeaseKeys, "cpu-ns/key")
					m.node.Close()
				}
			})
		}
	}
}

// threadTime locks the caller to its thread, and returns the thread's CPU time.
func threadTime(t testing.TB) time.Duration {
	runtime.LockOSThread()
	var used unix.Timespec
	ok(t, unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used))
	return time.Duration(used.Nano())
}

// bulk is a state machine on a store.
type bulk struct {
	testing.TB
	dir   string
	node  *Store
	m     *mvcc.Machine
	index uint64
}

func newBulk(t testing.TB) *bulk {
	m := &bulk{TB: t, dir: t.TempDir(), index: 1}
	m.open()
	return m
}

func (m *bulk) open() {
	var err error
	cfg := config(m.dir, nil)
	cfg.ScanOnly = mvcc.ScanOnly
	if m.node, err = Open(cfg); err == nil {
		m.m, err = mvcc.Open(m.node.State(), m.index)
	}
	if err != nil {
		m.Fatal(err)
	}
}

func (m *bulk) reopen() {
	if err := m.node.State().Sync(); err != nil {
		m.Fatal(err)
	}
	if err := m.node.Close(); err != nil {
		m.Fatal(err)
	}
	m.open()
}

func (m *bulk) apply(list ...*command.Command) *mvcc.Applied {
	m.index++
	applied, err := m.m.Apply([]mvcc.Entry{{Index: m.index, Term: 1, Commands: list}})
	if err != nil {
		m.Fatal(err)
	}
	for _, res := range applied.Results[0] {
		if res.Err != nil {
			m.Fatal(res.Err)
		}
	}
	return applied
}

// fill puts that many keys, attached to lease unless it is 0.
func (m *bulk) fill(keys int, lease int64) {
	const together = 1000
	for from := 0; from < keys; from += together {
		list := make([]*command.Command, 0, together)
		for i := from; i < from+together; i++ {
			put := &kvpb.PutRequest{Key: fmt.Appendf(nil, "many/%08d", i*7919%keys), Value: make([]byte, 256), Lease: lease}
			list = append(list, &command.Command{Op: &command.Command_Put{Put: put}})
		}
		m.apply(list...)
	}
}
