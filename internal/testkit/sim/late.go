package sim

import (
	"cmp"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The window of message ids is scaled down, so that pauses and held messages outlast it.
const (
	idRetention = 1500 * time.Millisecond
	windowIDs   = 32
	lateKey     = "/late"
)

// lateRequests are the writes of clients that log in at any node, however stale, and whose attempts the network may
// hold for seconds. Meanwhile their user's password changes. The value of each write is the password of its login.
type lateRequests struct {
	w        *world
	floor    uint64          // the last that a leader has announced
	password string          // as of the last committed entry
	applied  map[string]bool // by message id
}

func (o *Options) lateLoad() int64 {
	if o.KV+o.Watchers+o.Leases+o.Locks+o.Members > 0 || o.Upgrade == 0 {
		return 0
	}
	return o.Late
}

// scaled gives a state machine that has just been opened the run's window of message ids, and its small steps.
func (w *world) scaled(m *mvcc.Machine) *mvcc.Machine {
	if w.o.lateLoad() > 0 {
		m.ScaleWindow(windowIDs)
		m.ScaleBucketSteps(bucketStepKeys)
	}
	return m
}

// principal is the sender of all other commands.
func (w *world) principal() string {
	if w.delayed != nil {
		return auth.System
	}
	return auth.Anonymous
}

func (w *world) startLate(load int64) {
	l := &lateRequests{w: w, floor: 1, applied: map[string]bool{}}
	w.delayed = l
	l.evict()
	l.changePassword()
	for range 2 * load {
		l.write()
	}
}

// unheard is the tag of a proposal whose outcome only the judge looks at.
func unheard() *request { return &request{applied: func(mvcc.Result) {}, refuse: func() {}} }

// evict advances the schedule of every node, as the storage node does.
func (l *lateRequests) evict() {
	for _, n := range l.w.nodes {
		if !n.whole() {
			continue
		}
		p := n.machine.Published()
		floor, evictable := n.schedule.Observe(stamp.Observation{Now: time.Duration(n.now()), IDs: p.NextID(), Serving: n.role.Serving})
		if n.role.Serving {
			l.floor = max(floor, p.OldestFloor())
		}
		if c := p.ForgetIDs(evictable); c != nil {
			n.arrive(func() { n.propose(c, unheard()) })
		}
	}
	l.w.after(100*ms, l.evict)
}

// changePassword enables authentication, and then keeps changing the password of root.
func (l *lateRequests) changePassword() {
	w := l.w
	if w.ending {
		return
	}
	w.after(w.between(500, 8000), l.changePassword)
	n := w.leader()
	if n == nil || !capability.Stamps.In(w.roster()) {
		return
	}
	login := &kvpb.Login{Name: auth.Root, PasswordHash: fmt.Appendf(nil, "$2a$10$%053d", w.id())}
	changes := []*kvpb.AuthChange{{Change: &kvpb.AuthChange_SetLogin{SetLogin: login}}}
	if l.password == "" {
		changes = []*kvpb.AuthChange{
			{Change: &kvpb.AuthChange_AddUser{AddUser: login}},
			{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: auth.Root, Role: auth.Root}}},
			{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{TokenKey: []byte("key")}}},
		}
	}
	c := &command.Command{Op: &command.Command_Auth{Auth: &kvpb.AuthChangeRequest{Changes: changes}}}
	n.arrive(func() { n.propose(c, unheard()) })
}

// write logs in at a node and sends up to three attempts of a write, again and again. Each attempt gets the floor of
// the time at which it is sent, like that of a client which sends none itself.
func (l *lateRequests) write() {
	w := l.w
	if w.ending {
		return
	}
	w.after(w.between(20, 150), l.write)
	users := w.nodes[w.rng.IntN(len(w.nodes))].machine.Published().Judge
	if users == nil {
		return
	}
	user, msgID := users.Users[auth.Root], fmt.Sprint("late-", w.id())
	for range 1 + w.rng.IntN(3) {
		w.after(w.between(0, idRetention.Milliseconds()*3/4), func() {
			put := &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte(lateKey), Value: user.Password}}}
			data, err := command.Encode(put, msgID, auth.ID(user))
			if err != nil {
				w.fail("encoding a put: %v", err)
			}
			l.send(command.AppendStamp(data, l.floor, users.Settings.Revision), msgID)
		})
	}
}

// send delivers an attempt to the node that leads now, sometimes much later.
func (l *lateRequests) send(data []byte, msgID string) {
	w := l.w
	n, delay := cmp.Or(w.leader(), w.nodes[w.rng.IntN(len(w.nodes))]), w.between(0, 2)
	if w.chance(20) {
		delay = w.between(0, 4*idRetention.Milliseconds())
	}
	w.after(delay, func() {
		if !w.ending {
			n.arrive(func() {
				n.serveWrite(replica.Proposal{Command: data, MsgID: msgID, Client: true, Tag: unheard()}, w.patience)
			})
		}
	})
}

// committed judges the commands of an entry.
func (l *lateRequests) committed(e mvcc.Entry, a *mvcc.Applied) {
	for i, c := range e.Commands {
		switch res := a.Results[0][i]; {
		case res.Err != nil && res.Err.Message == mvcc.ErrFloorExpired.Message:
			l.w.report.ExpiredFloors++
		case res.Err != nil && res.Err.Message == auth.ErrLoginOutdated.Message:
			l.w.report.OutdatedLogins++
		case res.Err != nil || res.Duplicate:
		case c.GetAuth() != nil:
			change := c.GetAuth().Changes[0]
			l.password = string(cmp.Or(change.GetAddUser(), change.GetSetLogin()).PasswordHash)
		case string(c.GetPut().GetKey()) != lateKey:
		case l.applied[c.MsgId]:
			l.w.fail("the write %s was applied twice", c.MsgId)
		case string(c.GetPut().Value) != l.password:
			l.w.fail("the write %s was applied after its password had changed", c.MsgId)
		default:
			l.applied[c.MsgId] = true
			l.w.report.Writes++
		}
	}
}
