package limits

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// seriesMax bounds the users that have metrics.
const seriesMax = 100

// Series has the metrics of one user on this node.
type Series struct {
	Name string // empty for anonymous clients
	// Usage has the totals of requests and bytes since the node started, and the current numbers of
	// watches and leases.
	Usage       *kvpb.Usage
	Connections int64
	// Throttled maps the name of each limit to how often that limit has refused or ended a request, connection or watch.
	Throttled map[string]int64
}

// Series returns the metrics of up to seriesMax users: those that were throttled last, and then
// those with the most requests.
func (l *Ledger) Series() (all []Series) {
	// The counters are copied, because they must not change while they are sorted.
	type ranked struct {
		*account
		principal             string
		throttledAt, requests int64
	}
	var users []ranked
	for principal, a := range l.current().accounts {
		if a.user != nil || principal == auth.Anonymous {
			users = append(users, ranked{a, principal, a.throttledAt.Load(), a.requests.Load()})
		}
	}
	slices.SortFunc(users, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(b.throttledAt, a.throttledAt), cmp.Compare(b.requests, a.requests), cmp.Compare(a.name, b.name))
	})
	users = users[:min(len(users), seriesMax)]
	shown := map[string]bool{}
	for _, u := range users {
		shown[u.principal] = true
	}
	connected := l.bus.TrafficOf(func(principal string) bool { return shown[principal] }, true)
	if l.state().Judge == nil {
		connected[auth.Anonymous] = l.bus.Traffic(true)
	}
	for _, u := range users {
		s := Series{Name: u.name, Usage: u.total(), Connections: int64(len(connected[u.principal])), Throttled: map[string]int64{}}
		s.Usage.Watches = subscriptions(connected[u.principal]) + u.watches.consumerCount()
		s.Usage.Leases = l.state().LeasesOf(u.user)
		for i, name := range limitNames {
			s.Throttled[name] = u.throttled[i].Load()
		}
		all = append(all, s)
	}
	return all
}
