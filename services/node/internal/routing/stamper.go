package routing

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// During the first stamperStartWait after its start, a node asks the leader every stamperStartPoll until it gets an answer.
const (
	stamperStartWait = 500 * time.Millisecond
	stamperStartPoll = 20 * time.Millisecond
)

// floorReply is a leader's answer on stamp.SubjectFloor. None of its numbers becomes wrong with time, so a late or repeated
// floorReply does no harm.
type floorReply struct {
	Floor     uint64 `json:"floor"`
	Oldest    uint64 `json:"oldest"` // the lowest id floor that the remembered message ids still cover
	AuthEpoch uint64 `json:"auth_epoch"`
}

// StampedClients are the network connections of the client bus.
type StampedClients interface {
	Connections() []natsbus.Connection
	Disconnect(id uint64)
}

// Stamper holds a node's stamp. Its methods may be called from any goroutine.
type Stamper struct {
	Clients StampedClients
	Log     *slog.Logger
	// Changed is called after each change of the stamp, and must not return before new requests get the new stamp.
	Changed func()
	// LeaderHas is called with floorReply.AuthEpoch, which increases with every change of the leader's users. It must not block.
	LeaderHas func(authEpoch uint64)

	mu         sync.Mutex // serializes changes
	current    atomic.Pointer[stamp.Stamp]
	adopted    atomic.Bool  // the node has adopted an id floor from a leader
	unanswered atomic.Int64 // the requests to the leader since its last reply
}

// Stamp returns the stamp of a request that arrives now.
func (s *Stamper) Stamp() stamp.Stamp {
	if current := s.current.Load(); current != nil {
		return *current
	}
	return stamp.Stamp{}
}

// Enforced must be called once all connections comply with a revision of users and roles.
func (s *Stamper) Enforced(authRevision uint64) { s.raise(stamp.Stamp{AuthRevision: authRevision}) }

// Recovered sets the stamp's initial id floor (stamp.Stamp.Floor). The caller passes the oldest floor that the state loaded from
// disk still covers. That floor applies until a leader answers.
func (s *Stamper) Recovered(floor uint64) { s.raise(stamp.Stamp{Floor: floor}) }

// AwaitLeader waits up to stamperStartWait for the leader's first floorReply. The id floor that was set with Recovered has often
// expired, and in that case the floorReply makes the node disconnect the clients that have already connected.
func (s *Stamper) AwaitLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stamperStartWait)
	defer cancel()
	wait.Until(ctx, s.adopted.Load)
}

func (s *Stamper) raise(to stamp.Stamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.Stamp()
	to = stamp.Stamp{Floor: max(was.Floor, to.Floor), AuthRevision: max(was.AuthRevision, to.AuthRevision)}
	if to != was {
		s.current.Store(&to)
		s.Changed()
	}
}

// Run regularly asks the leader for a floorReply and updates the stamp from it, until ctx ends. nc belongs to the internal account.
func (s *Stamper) Run(ctx context.Context, nc *nats.Conn) error {
	inbox, interval := nc.NewInbox(), newFloorSchedule().Interval()
	sub, err := nc.Subscribe(inbox, func(m *nats.Msg) {
		var r floorReply
		if json.Unmarshal(m.Data, &r) == nil { // "no responders" has no body
			s.take(r)
		}
	})
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails if the bus is closed
	for began := time.Now(); ; {
		// Errors are ignored: a request that cannot be sent is repeated, like one that is lost.
		_ = nc.PublishRequest(stamp.SubjectFloor, inbox, nil)
		if s.unanswered.Add(1) > 1 {
			_ = nc.PublishRequest(stamp.ViaFanOut+stamp.SubjectFloor, inbox, nil)
		}
		pause := interval
		if !s.adopted.Load() && time.Since(began) < stamperStartWait {
			pause = stamperStartPoll
		}
		if !wait.Idle(ctx, pause) {
			return nil
		}
	}
}

// take adopts the id floor in the leader's reply. If the node's own floor is older than the oldest that the leader's remembered
// message ids cover, the node was paused or cut off. Its sockets may then still hold writes from before that time. Those writes
// must not be stamped with the new floor, so the client connections are closed first.
func (s *Stamper) take(r floorReply) {
	s.unanswered.Store(0)
	s.LeaderHas(r.AuthEpoch)
	if s.Stamp().Floor < r.Oldest {
		s.closeConnections()
	}
	s.raise(stamp.Stamp{Floor: r.Floor})
	s.adopted.Store(true)
}

func (s *Stamper) closeConnections() {
	open := s.Clients.Connections()
	if len(open) > 0 {
		s.Log.Warn("this node was paused or cut off for longer than message ids are remembered: closing its client connections, which may hold old writes", "connections", len(open))
	}
	for _, c := range open {
		s.Clients.Disconnect(c.ID)
	}
	// Wait for the node to handle what it has already read, including from connections that their clients have closed.
	time.Sleep(wait.Tick)
}
