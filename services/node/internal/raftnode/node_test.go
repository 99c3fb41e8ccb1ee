package raftnode

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// solo is the surroundings of a cluster of one: its Cluster, Observer and transport.
type solo struct {
	mu     sync.Mutex
	events []string
}

func (s *solo) record(event string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, event)
}

func (s *solo) seen(event string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.events, event)
}

func (*solo) NameOf(uint64) string                { return "one" }
func (*solo) Learn(*command.Roster) bool          { return false }
func (s *solo) Persist(*command.Roster) error     { s.record("persisted"); return nil }
func (*solo) Send(uint64, []*raftpb.Message) bool { return false }
func (*solo) Restored(*mvcc.Published)            {}
func (s *solo) LagChanged()                       { s.record("caught up") }
func (s *solo) RoleChanged(r replica.Role)        { s.record(fmt.Sprint("serving ", r.Serving)) }
func (s *solo) Applied(_ *mvcc.Published, events []*kvpb.Event) {
	for _, e := range events {
		s.record("put " + string(e.Kv.Key))
	}
}

// A node elects itself, applies a command, reports all that to its observer, and makes a checkpoint.
func TestSingleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		one, s := uint64(1), &solo{}
		st := memstore.New(&raftpb.SnapshotMetadata{ConfState: &raftpb.ConfState{Voters: []uint64{1}}, Index: &one, Term: &one})
		n, err := Open(ctx, Options{
			ID: 1, Store: st, Budget: new(background.Budget), Cluster: s, Metrics: NewMetrics(func(...prometheus.Collector) {}),
			Log: slog.New(slog.DiscardHandler), Fail: func(err error) { t.Error(err) },
		})
		must.OK(t, err)
		must.OK(t, n.Start(roster.Membership{}, s, nil, s))
		go n.Run()
		if !wait.Until(ctx, func() bool { return s.seen("serving true") && s.seen("caught up") }) || n.Behind() {
			t.Fatalf("it does not serve: %q", s.events)
		}
		entry, err := command.Encode(&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("k")}}}, "", auth.System)
		must.OK(t, err)
		n.Submit(entry)
		synctest.Wait()
		if err := n.Barrier(ctx); err != nil || !s.seen("put k") {
			t.Fatalf("after the barrier: %v, %q", err, s.events)
		}
		err = n.Checkpoint(ctx, func(h mvcc.Horizon) mvcc.Horizon { return h }, func() {
			if !s.seen("persisted") || st.Log().Checkpoint() != n.State().Index {
				t.Errorf("released with the checkpoint at %d: %q", st.Log().Checkpoint(), s.events)
			}
			s.record("released")
		}, func() replica.Retention { return replica.Retention{} })
		if err != nil || !s.seen("released") {
			t.Errorf("checkpoint: %v, %q", err, s.events)
		}
	})
}
