package badgerstore

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// retaining is a store of the newest cluster version whose entries have times.
type retaining struct{ *bulk }

func newRetaining(b *testing.B) retaining {
	m := retaining{newBulk(b)}
	b.Cleanup(func() { m.node.Close() })
	members := &command.Roster{Members: []*command.Member{{Id: 1, Name: "a"}}, Voters: []uint64{1}}
	for r := m.m.Published().Roster; r.Version < roster.Version; r = m.m.Published().Roster {
		change, err := roster.NextVersion(r, members)
		ok(b, err)
		m.do(&command.Command{Op: &command.Command_Change{Change: change}})
	}
	return m
}

// do applies an entry, and returns the CPU time that the applier took.
func (m retaining) do(list ...*command.Command) time.Duration {
	m.index++
	begin := threadTime(m)
	applied, err := m.m.Apply([]mvcc.Entry{{Index: m.index, Term: 1, Time: 1e18 + int64(m.index), Commands: list}})
	if err != nil {
		m.Fatal(err)
	} else if err := applied.Results[0][0].Err; err != nil {
		m.Fatal(err)
	}
	return threadTime(m) - begin
}

// write puts versions of keys with values of 256 bytes, 64 in an entry.
func (m retaining) write(prefix string, keys, versions int) (took time.Duration) {
	var list []*command.Command
	for i := range keys * versions {
		put := &kvpb.PutRequest{Key: fmt.Appendf(nil, "%s%08d", prefix, i%keys), Value: make([]byte, 256)}
		list = append(list, &command.Command{Op: &command.Command_Put{Put: put}})
		if len(list) == 64 || i == keys*versions-1 {
			took, list = took+m.do(list...), nil
		}
	}
	return took
}

// settle applies a command and the sweeps that follow from it, and returns the longest step.
func (m retaining) settle(c *command.Command) time.Duration {
	steps := []time.Duration{m.do(c)}
	for m.m.Published().SweepDue(0) {
		steps = append(steps, m.do(&command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{}}}))
	}
	return slices.Max(steps)
}

func retain(prefix string, versions int64) *command.Command {
	return &command.Command{Op: &command.Command_Retain{Retain: &kvpb.RetainRequest{Prefix: []byte(prefix), Versions: versions}}}
}

func bucket(name string, history int64) *command.Command {
	return &command.Command{Op: &command.Command_BucketSet{BucketSet: &kvpb.BucketSetRequest{Name: name, Settings: &kvpb.BucketSettings{History: history}}}}
}

// BenchmarkRetention reports the CPU time of the applying or reading thread.
func BenchmarkRetention(b *testing.B) {
	report := func(b *testing.B, took time.Duration, n int, unit string) {
		b.ReportMetric(float64(took.Nanoseconds())/1000/float64(n), "cpu-µs/"+unit)
	}
	b.Run("put", func(b *testing.B) {
		m := newRetaining(b)
		report(b, m.write("/first/", 10_000, 10), 100_000, "no-rules")
		m.do(retain("/rule/", 5), bucket("one", 1), bucket("five", 5))
		for _, name := range []string{"other", "rule", "one", "five"} {
			report(b, m.write("/"+name+"/", 10_000, 10), 100_000, name)
		}
	})
	b.Run("step", func(b *testing.B) {
		m := newRetaining(b)
		m.write("/db/", 1_000_000, 1)
		report(b, m.settle(bucket("db", 1)), 1, "adopt")
		m.settle(retain("/a/", 5))
		m.write("/a/", 100_000, 3)
		report(b, m.settle(retain("/a/", 2)), 1, "lower")
		report(b, m.settle(&command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte("/a/"), RangeEnd: []byte("/a0")}}}), 1, "delete")
		report(b, m.settle(retain("/a/", 0)), 1, "remove")
	})
	b.Run("versions", func(b *testing.B) {
		m := newRetaining(b)
		m.do(retain("/cfg/", 20))
		m.write("/cfg/", 100, 5)
		m.do(&command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: m.m.Published().Revision}}})
		m.write("/cfg/", 100, 5)
		for _, unrelated := range []int{1, 1000} {
			m.write("/beat/", 1000, unrelated)
			m.reopen()
			for name, r := range map[string]*kvpb.VersionsRequest{
				"key":    {Key: []byte("/cfg/00000007")},
				"prefix": {Key: []byte("/cfg/"), RangeEnd: []byte("/cfg0"), Limit: 100},
			} {
				begin := threadTime(b)
				for range 20 {
					if page, err := m.m.Published().Versions(r); err != nil || len(page.Events) != max(10, int(r.Limit)) {
						b.Fatal(len(page.GetEvents()), err)
					}
				}
				report(b, threadTime(b)-begin, 20, fmt.Sprintf("%s-after-%dk", name, unrelated))
			}
		}
	})
}
