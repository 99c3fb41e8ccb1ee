package authn

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Users holds the users and roles by which a node accepts and closes connections. They come from the node's own state, or from
// the leader while the leader has newer ones. Requests do not use Users: each is authorized by the state that answers or applies
// it.
type Users struct {
	raft    State
	leader  atomic.Pointer[nats.Conn] // for requests to the leader, in the internal account; set by Run
	fetched atomic.Pointer[userSet]
	// stale is notified when the leader has newer users. changed is notified when the result of Users.current may have changed.
	stale, changed wait.Signal
	// stamped is the auth revision that the node puts in the stamps of requests (see package stamp).
	stamped atomic.Uint64

	turn  chan struct{} // a semaphore that allows one request to the leader at a time
	asked time.Time     // when the last request that the leader answered was sent; guarded by turn
}

type userSet struct {
	state *auth.State
	judge *auth.View // nil while authentication is disabled
}

// NewUsers returns the users of a node's state. They follow the leader's while Run runs.
func NewUsers(raft State) *Users {
	return &Users{raft: raft, stale: wait.NewSignal(), changed: wait.NewSignal(), turn: make(chan struct{}, 1)}
}

func (u *Users) current() userSet {
	p := u.raft.State()
	if fetched := u.fetched.Load(); fetched != nil && authEpoch(fetched.state) > authEpoch(p.Auth) {
		return *fetched
	}
	return userSet{p.Auth, p.Judge}
}

// Epoch increases with every change of the users.
func (u *Users) Epoch() uint64 { return authEpoch(u.current().state) }

// LeaderHas tells u the leader's Epoch. If that is newer than this node's, Run fetches the leader's users.
func (u *Users) LeaderHas(epoch uint64) {
	if epoch > u.Epoch() {
		u.stale.Notify()
	}
}

// Run fetches the leader's users whenever they are newer than this node's, until ctx ends. The timeout of a fetch doubles after
// each failure.
func (u *Users) Run(ctx context.Context, nc *nats.Conn) {
	u.leader.Store(nc)
	for timeout := connectTimeout; ; {
		select {
		case <-ctx.Done():
			return
		case <-u.stale:
		}
		if u.refresh(ctx, timeout) == nil {
			timeout = connectTimeout
		} else {
			timeout = min(2*timeout, time.Minute)
		}
	}
}

// refresh returns nil once this node's users are at least as new as the leader's were when refresh was called. Concurrent calls
// share one request to the leader.
func (u *Users) refresh(ctx context.Context, timeout time.Duration) error {
	called := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case u.turn <- struct{}{}:
		defer func() { <-u.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if u.asked.After(called) {
		return nil
	}
	asked := time.Now()
	newer, err := u.ask(ctx)
	if err != nil {
		return err
	}
	u.asked = asked
	if newer.Settings != nil {
		state := &auth.State{Settings: newer.Settings, Users: newer.Users, Roles: newer.Roles}
		u.fetched.Store(&userSet{state, auth.NewView(state)})
		u.changed.Notify()
	}
	return nil
}

// ask returns the leader's users, or an empty message if they are no newer than the current ones.
func (u *Users) ask(ctx context.Context) (*command.AuthState, error) {
	nc := u.leader.Load()
	if nc == nil {
		return nil, nats.ErrNoResponders
	}
	epoch := strconv.AppendUint(nil, u.Epoch(), 10)
	reply, err := nc.RequestWithContext(ctx, stamp.SubjectUsers, epoch)
	if errors.Is(err, nats.ErrNoResponders) {
		reply, err = nc.RequestWithContext(ctx, stamp.ViaFanOut+stamp.SubjectUsers, epoch)
	}
	if err != nil {
		return nil, err
	}
	newer := &command.AuthState{}
	return newer, proto.Unmarshal(reply.Data, newer)
}

// Answer runs on the leader, and replies to another node's request for newer users.
func (u *Users) Answer(m *nats.Msg) error {
	epoch, err := strconv.ParseUint(string(m.Data), 10, 64)
	if err != nil {
		return err
	}
	var body []byte
	if s := u.current().state; authEpoch(s) > epoch {
		if body, err = proto.Marshal(&command.AuthState{Settings: s.Settings, Users: s.Users, Roles: s.Roles}); err != nil {
			return err
		}
	}
	return m.Respond(body)
}
