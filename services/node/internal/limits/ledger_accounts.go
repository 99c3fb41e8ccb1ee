package limits

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Lists of clients show these names for the principals of Kvorum's own services.
const (
	nameSystem  = "(system)"
	nameGateway = "(gateway)"
)

// accountTable has the accounts for one version of the users. It never changes, so readers need no lock.
type accountTable struct {
	// users is nil while authentication is disabled.
	users *auth.View
	// accounts has an entry for the principal of each user, and always for the anonymous principal,
	// the system and the gateways.
	accounts map[string]*account
}

// account describes a principal as of one version of the users. When the users change, a new table with new accounts is built.
type account struct {
	// counters is shared with the accounts of the same principal in earlier and later tables.
	*counters
	name    string            // empty for the anonymous principal
	user    *command.AuthUser // nil if the principal is not a user
	limiter *rateLimiter      // nil exactly if the user has no rate limit
}

// limits returns the user's limits, or nil if it has none. A field that is 0 means no limit.
func (a *account) limits() *kvpb.Limits { return a.user.GetLimits() }

func (a *account) administrator() bool { return slices.Contains(a.user.GetRoles(), auth.Root) }

// counters is the part of an account that lasts until its user is deleted or the node stops.
type counters struct {
	// These totals never decrease. received and sent are bytes, as seen from the node.
	requests, refusals, received, sent atomic.Int64
	// throttled counts, for each limit, how often it has delayed, refused or ended a request, connection or watch. throttledAt is the last
	// time that any limit did so, in Unix seconds, or 0.
	throttled   [len(limitNames)]atomic.Int64
	throttledAt atomic.Int64

	watches watches
	// Only the goroutine of Ledger.Run uses enforcement.
	enforcement
}

// limit names a field of kvpb.Limits. It is an index of limitNames.
type limit int

const (
	limitConnections limit = iota
	limitWatches
	limitLeases
	limitRate
	limitWriteRate
	// limitDelayed stands for both rates when they delay a request. An alert takes their own counts for refusals.
	limitDelayed
)

// limitNames are the labels of the limits in metrics.
var limitNames = [...]string{"connections", "watches", "leases", "rate", "write_rate", "rate_delayed"}

// throttle records that a limit has delayed, refused or ended n requests, connections or watches.
func (c *counters) throttle(by limit, n int64) {
	if n > 0 {
		c.throttled[by].Add(n)
		c.throttledAt.Store(time.Now().Unix())
	}
}

func (c *counters) total() *kvpb.Usage {
	return &kvpb.Usage{Requests: c.requests.Load(), Refusals: c.refusals.Load(), ReceivedBytes: c.received.Load(), SentBytes: c.sent.Load()}
}

// newAccountTable returns the table of accounts for a version of the users. Principals that are in the old table keep their counters.
// They also keep their rate limiter unless their limits have changed, because otherwise every change of any user would grant them
// another burst.
func newAccountTable(users *auth.View, old *accountTable) *accountTable {
	t := &accountTable{users: users, accounts: map[string]*account{}}
	add := func(principal, name string, u *command.AuthUser) {
		a := &account{name: name, user: u}
		before := old.accounts[principal]
		if before == nil {
			a.counters = new(counters)
		} else {
			a.counters = before.counters
		}
		if before != nil && proto.Equal(before.limits(), a.limits()) {
			a.limiter = before.limiter
		} else {
			a.limiter = newRateLimiter(a.limits())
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

// entryOf returns the account of a principal. An unknown principal, such as that of a user who has just
// been deleted, gets the anonymous account.
func (t *accountTable) entryOf(principal string) *account {
	return cmp.Or(t.accounts[principal], t.accounts[auth.Anonymous])
}
