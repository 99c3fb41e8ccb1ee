package routing

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
)

func newFloorSchedule() *stamp.Schedule {
	return &stamp.Schedule{Retention: api.DedupMinMillis * time.Millisecond}
}

// IDFloor computes, on the leader, the id floor that the Stampers of all nodes put on requests. The id floor is a position in the
// sequence of remembered message ids, by which late copies of writes are refused: see package stamp.
type IDFloor struct {
	Raft *raftnode.Node
	// AuthEpoch returns a number that increases with every change of this node's users and roles.
	AuthEpoch func() uint64

	scheduled atomic.Uint64
}

// Of returns the id floor (see stamp.Stamp.Floor) that a leader with the state p announces.
func (f *IDFloor) Of(p *mvcc.Published) uint64 { return max(f.scheduled.Load(), p.OldestFloor()) }

// Answer replies to a node's request for the id floor on stamp.SubjectFloor.
func (f *IDFloor) Answer(m *nats.Msg) {
	p := f.Raft.State()
	body, _ := json.Marshal(floorReply{Floor: f.Of(p), Oldest: p.OldestFloor(), AuthEpoch: f.AuthEpoch()}) // cannot fail: a floorReply has only numbers
	_ = m.Respond(body)                                                                                    // if this fails, the node asks again
}

// Run advances the id floor (see stamp.Schedule) until ctx ends. On the leader, it also proposes to forget the message ids that
// exceed the size of the deduplication window, once they are old enough.
func (f *IDFloor) Run(ctx context.Context) error {
	schedule := newFloorSchedule()
	for range wait.Every(ctx, wait.Tick) {
		p := f.Raft.State()
		now := f.Raft.Now() // must be read after the state
		floor, evictable := schedule.Observe(stamp.Observation{
			Now: time.Duration(now), IDs: p.NextID(), Serving: f.Raft.Role().Serving, Crowded: p.IDRoom() < mvcc.IDRoomMax/2,
		})
		f.scheduled.Store(floor)
		if c := p.ForgetIDs(evictable); c != nil {
			entry, err := command.Encode(c, "", "")
			if err != nil {
				return err
			}
			f.Raft.Submit(entry)
		}
	}
	return nil
}
