// Package stamper keeps the stamp that a node puts on its clients' requests: see package stamp. It asks the leader for the
// id floor and for changes of users, so both stay current while the node's own state lags or its peer bus is cut.
package stamper

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// During the first startWait after its start, a node asks the leader every startPoll until it gets an answer.
const (
	startWait = 500 * time.Millisecond
	startPoll = 20 * time.Millisecond
)

// Reply is a leader's answer on stamp.SubjectFloor. None of its numbers becomes wrong with time, so it may be late or repeated.
type Reply struct {
	Floor     uint64 `json:"floor"`
	Oldest    uint64 `json:"oldest"` // the lowest floor that the window still covers
	AuthEpoch uint64 `json:"auth_epoch"`
}

// Clients are the network connections of the client bus.
type Clients interface {
	Connections() []natsbus.Connection
	Disconnect(id uint64)
}

// Stamper holds a node's stamp. Its methods may be called from any goroutine.
type Stamper struct {
	Clients Clients
	Log     *slog.Logger
	// Changed is called after each change of the stamp, and must not return before new requests get the new stamp.
	Changed func()
	// LeaderHas is told the epoch of the leader's users. It must not block.
	LeaderHas func(authEpoch uint64)

	mu         sync.Mutex // serializes changes
	current    atomic.Pointer[stamp.Stamp]
	adopted    atomic.Bool  // a leader's floor has been adopted
	unanswered atomic.Int64 // questions since the last reply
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

// Recovered sets the initial floor to the oldest floor of the state that the node has loaded from disk. It applies until a leader
// answers.
func (s *Stamper) Recovered(floor uint64) { s.raise(stamp.Stamp{Floor: floor}) }

// AwaitLeader waits up to startWait for the leader's first answer. The recovered floor has often expired, and clients that
// connected before the answer would then be disconnected.
func (s *Stamper) AwaitLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, startWait)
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

// Run asks the leader regularly, until ctx ends. nc belongs to the internal account.
func (s *Stamper) Run(ctx context.Context, nc *nats.Conn) error {
	inbox, interval := nc.NewInbox(), newSchedule().Interval()
	sub, err := nc.Subscribe(inbox, func(m *nats.Msg) {
		var r Reply
		if json.Unmarshal(m.Data, &r) == nil { // "no responders" has no body
			s.take(r)
		}
	})
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails if the bus is closed
	for began := time.Now(); ; {
		// A question that cannot be sent is like one that is lost.
		_ = nc.PublishRequest(stamp.SubjectFloor, inbox, nil)
		if s.unanswered.Add(1) > 1 {
			_ = nc.PublishRequest(stamp.ViaFanOut+stamp.SubjectFloor, inbox, nil)
		}
		pause := interval
		if !s.adopted.Load() && time.Since(began) < startWait {
			pause = startPoll
		}
		if !wait.Idle(ctx, pause) {
			return nil
		}
	}
}

// take adopts the leader's floor. If the node's own floor is older than the leader's window of message ids, the node was paused
// or cut off, and its sockets may still hold writes from before that. Those writes must not get the new floor, so the connections
// are closed first.
func (s *Stamper) take(r Reply) {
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
