package limits

import (
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Bus is the part of natsbus.ClientBus that the ledger uses.
type Bus interface {
	Traffic(subscriptions bool) []natsbus.Traffic
	TrafficOf(match func(principal string) bool, subscriptions bool) map[string][]natsbus.Traffic
	Disconnect(id uint64)
	CheckSilence(principal string) natsbus.SilenceCheck
}

// Ledger has the counters and limiters of one node. Its methods may be called from any goroutine.
type Ledger struct {
	node  string                 // the name of this node, with which the ids of its connections begin
	state func() *mvcc.Published // returns the newest state that the node has applied
	bus   Bus

	// mu serializes the replacement of table, and guards sampling.
	mu sync.Mutex
	// table is never nil, but may lag behind the state. Only current reads it.
	table atomic.Pointer[accountTable]
	// sampling is the measurement that Ledger.Sample has in progress, or nil. window counts requests by connection during that
	// measurement, and is nil at other times.
	sampling *sampling
	window   atomic.Pointer[senderWindow]
	// changed wakes Run after the limits may have changed.
	changed wait.Signal

	leases   leaseSenders
	gateways gateways
	durables durables
}

// NewLedger returns the ledger of a node.
func NewLedger(node string, state func() *mvcc.Published, bus Bus) *Ledger {
	l := &Ledger{node: node, state: state, bus: bus, changed: wait.NewSignal()}
	l.leases.state, l.leases.by = state, map[int64]senderCounters{}
	l.gateways.reports, l.gateways.closing = map[string]gatewayReport{}, map[string]chan error{}
	l.durables.byNumber = map[uint64]durable{}
	l.table.Store(newAccountTable(state().Judge, &accountTable{}))
	return l
}

// current returns the table of accounts for the users in the node's applied state. So a limit takes effect with the log entry
// that sets it. current takes no lock unless the users have changed.
func (l *Ledger) current() *accountTable {
	t := l.table.Load()
	if t.users == l.state().Judge {
		return t
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t = l.table.Load() // another goroutine may have replaced it meanwhile
	users := l.state().Judge
	if t.users != users {
		t = newAccountTable(users, t)
		l.table.Store(t)
	}
	return t
}
