// Package clients counts what users and connections cost, and enforces the limits of users on
// this node. The limit of leases is the state machine's, and etcd gateways enforce those of their
// own connections and watches.
//
// A request only adds to the counters of its user. Figures by connection are gathered during the
// second for which somebody asks.
package clients

import (
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// The names of the principals that are no users.
const (
	nameSystem  = "(system)"
	nameGateway = "(gateway)"
)

// Bus is the server of the client bus: see natsbus.ClientBus.
type Bus interface {
	Traffic(subscriptions bool) []natsbus.Traffic
	TrafficOf(match func(principal string) bool, subscriptions bool) map[string][]natsbus.Traffic
	Disconnect(id uint64)
	CheckSilence(principal string) natsbus.SilenceCheck
}

// Ledger has the counters and limiters of one node. Its methods may be called from any goroutine.
type Ledger struct {
	node  string
	state func() *mvcc.Published
	bus   Bus

	mu       sync.Mutex // held while table is replaced, and for sampling
	table    atomic.Pointer[table]
	window   atomic.Pointer[window] // nil unless a sample is being taken
	sampling *sampling
	changed  wait.Signal // the limits may have changed

	leases   leaseSenders
	gateways gateways
	durables durables
}

// New returns the ledger of a node.
func New(node string, state func() *mvcc.Published, bus Bus) *Ledger {
	l := &Ledger{node: node, state: state, bus: bus, changed: wait.NewSignal()}
	l.leases.state, l.leases.by = state, map[int64]sender{}
	l.gateways.reports, l.gateways.closing = map[string]report{}, map[string]chan error{}
	l.durables.byNumber = map[uint64]durable{}
	l.table.Store(newTable(state().Judge, &table{}))
	return l
}

// table has an account for each principal of one state of the users. It is replaced, never changed.
type table struct {
	users    *auth.View
	accounts map[string]*account // by principal
}

// account is a principal as of a table.
type account struct {
	*counters
	name    string
	user    *command.AuthUser // nil for a principal that is no user
	limiter *limiter          // nil without a rate limit
}

func (a *account) limits() *kvpb.Limits { return a.user.GetLimits() }

// counters last as long as their user.
type counters struct {
	requests, refusals, received, sent atomic.Int64
	throttled                          [len(limitNames)]atomic.Int64
	throttledAt                        atomic.Int64 // Unix seconds
	watches                            watches
	enforcement                        // owned by Run
}

// limit is a field of kvpb.Limits.
type limit int

const (
	limitConnections limit = iota
	limitWatches
	limitLeases
	limitRate
	limitWriteRate
)

var limitNames = [...]string{"connections", "watches", "leases", "rate", "write_rate"}

func (c *counters) throttle(by limit, n int64) {
	if n > 0 {
		c.throttled[by].Add(n)
		c.throttledAt.Store(time.Now().Unix())
	}
}

func (c *counters) total() *kvpb.Usage {
	return &kvpb.Usage{Requests: c.requests.Load(), Refusals: c.refusals.Load(), ReceivedBytes: c.received.Load(), SentBytes: c.sent.Load()}
}

func newTable(users *auth.View, old *table) *table {
	t := &table{users: users, accounts: map[string]*account{}}
	add := func(principal, name string, u *command.AuthUser) {
		a := &account{name: name, user: u}
		if before := old.accounts[principal]; before == nil {
			a.counters = new(counters)
		} else if a.counters = before.counters; proto.Equal(before.limits(), a.limits()) {
			a.limiter = before.limiter
		}
		if a.limiter == nil {
			a.limiter = newLimiter(a.limits())
		}
		t.accounts[principal] = a
	}
	add(auth.Anonymous, "", nil)
	add(auth.System, nameSystem, nil)
	add(auth.Gateway, nameGateway, nil)
	if users != nil {
		for _, u := range users.Users {
			add(auth.ID(u), u.Name, u)
		}
	}
	return t
}

// current returns the table of the node's state, so a limit counts from the entry that sets it.
func (l *Ledger) current() *table {
	if t := l.table.Load(); t.users == l.state().Judge {
		return t
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if t, users := l.table.Load(), l.state().Judge; t.users != users {
		l.table.Store(newTable(users, t))
	}
	return l.table.Load()
}

// of returns a principal's account; the anonymous one for an unknown principal.
func (t *table) of(principal string) *account {
	if a := t.accounts[principal]; a != nil {
		return a
	}
	return t.accounts[auth.Anonymous]
}

// Answered is a request that has been answered.
type Answered struct {
	Principal      string
	Ask            proto.Message // nil if it was not parsed
	Received, Sent int
	Err            error
}

// Count counts a request. connection returns the name of its sender's connection, and is seldom called.
func (l *Ledger) Count(r Answered, connection func() string) {
	a, refused := l.current().of(r.Principal), false
	a.requests.Add(1)
	a.received.Add(int64(r.Received))
	a.sent.Add(int64(r.Sent))
	if r.Err == nil {
		if id := granted(r.Ask); id != 0 {
			l.leases.add(id, newSender(a.name, connection()))
		}
	} else if refused = isRefusal(api.KindOf(r.Err)); refused {
		a.refusals.Add(1)
		if mvcc.IsLeaseLimit(r.Err) {
			a.throttle(limitLeases, 1)
		}
	}
	if w := l.window.Load(); w != nil {
		w.count(sender{a.name, connection()}, refused)
	}
}

// isRefusal reports whether a request failed for a limit, a quota or a missing right.
func isRefusal(k api.Kind) bool {
	switch k.Code() {
	case api.KindOverloaded.Code(), api.KindNoSpace.Code(), api.KindPermissionDenied.Code(), api.KindUnauthenticated.Code():
		return true
	}
	return false
}

// granted returns the lease that a successful request has granted, or 0.
func granted(ask proto.Message) int64 {
	switch ask := ask.(type) {
	case *kvpb.LeaseGrantRequest:
		return ask.Id
	case *kvpb.LockRequest:
		if ask.TtlMillis != 0 {
			return ask.Lease
		}
	}
	return 0
}
