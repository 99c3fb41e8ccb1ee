package limits

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// administratorVisit is how long a user with the role root may keep a connection that exceeds the user's limit of connections.
// That is enough time for the user to raise the limit.
const administratorVisit = 10 * time.Second

// enforcement is what Ledger.Run remembers of a user between two checks of the user's limits.
type enforcement struct {
	// admitted maps the id of each connection to its number of watches, as of the last time that the user was within its limits.
	// A connection that now has more watches has caused the excess. The map is nil until the user has been within its limits
	// once.
	admitted map[uint64]int64
	// silence is the search for dead connections that began when the user was found above a limit.
	// It is nil while the user is within its limits.
	silence natsbus.SilenceCheck
}

// AdmitConnection reports whether a principal that already has open connections may have another. An administrator always may,
// but Run closes a connection above the limit after administratorVisit.
func (l *Ledger) AdmitConnection(principal string, open int) bool {
	a := l.current().entryOf(principal)
	limit := a.limits().GetConnections()
	return limit == 0 || int64(open) < limit || a.administrator()
}

// RefusedConnection counts a connection that the NATS server has refused for its user's limit.
func (l *Ledger) RefusedConnection(principal string) {
	a := l.current().entryOf(principal)
	a.throttle(limitConnections, 1)
	a.refusals.Add(1)
}

// Changed must be called after users have changed.
func (l *Ledger) Changed() { l.changed.Notify() }

// Run enforces the users' limits of connections and watches until ctx ends. It is idle while no user has such a limit.
func (l *Ledger) Run(ctx context.Context) {
	for {
		var next <-chan time.Time
		if l.enforce() {
			next = time.After(usage.Interval)
		}
		select {
		case <-ctx.Done():
			return
		case <-l.changed:
		case <-next:
		}
	}
}

// enforce inspects each user that has a limit of connections or watches, and reports whether there is any such user.
//
// A user may exceed a limit only because of dead connections, so enforce closes nothing before a silence check has removed the
// dead ones. For example, a user has a limit of 10 watches, and reconnects with 8 after a network outage:
//
//  1. An inspection finds 16 watches on the old and the new connection, and starts a silence check.
//  2. The next inspections do nothing, because the check is running.
//  3. The check closes the old connection. The next inspection finds 8 watches, and settles.
//
// If both connections had answered, step 3 would have found 16 watches and closed the new connection.
func (l *Ledger) enforce() bool {
	// Fill checked before listing the connections, so that the list contains no connection that a finished silence check has
	// closed.
	limited, checked := map[string]*account{}, map[string]bool{}
	for principal, a := range l.current().accounts {
		if a.limits().GetConnections() == 0 && a.limits().GetWatches() == 0 {
			a.enforcement = enforcement{}
			continue
		}
		limited[principal] = a
		checked[principal] = a.silence != nil && a.silence.Done()
	}
	if len(limited) == 0 {
		return false
	}
	connected := l.bus.TrafficOf(func(principal string) bool { return limited[principal] != nil }, true)
	for principal, a := range limited {
		all := connected[principal]
		kept, closing := a.fitConnections(all)
		a.watches.subscriptions.Store(subscriptions(all))
		switch {
		case len(closing) == 0 && a.excessWatches(all) <= 0:
			a.settle(all)
		case a.silence == nil:
			a.silence = l.bus.CheckSilence(principal)
		case checked[principal]:
			for _, c := range closing {
				a.throttle(limitConnections, 1)
				l.bus.Disconnect(c.ID)
			}
			a.settle(l.enforceWatches(a, kept))
		}
	}
	return true
}

// settle records that a user is within its limits, and how many watches each of its connections has at this point.
func (a *account) settle(all []natsbus.Traffic) {
	a.enforcement = enforcement{admitted: map[uint64]int64{}}
	for _, c := range all {
		a.admitted[c.ID] = c.Watches
	}
	a.watches.subscriptions.Store(subscriptions(all))
}

// fitConnections splits a user's connections into those to keep and those to close: the newest ones that exceed the user's limit.
// all must be sorted with the oldest client first. Leaf links do not count toward the limit.
func (a *account) fitConnections(all []natsbus.Traffic) (kept, closing []natsbus.Traffic) {
	limit, open := a.limits().GetConnections(), int64(0)
	for _, c := range all {
		if !c.Leaf {
			open++
		}
		visiting := a.administrator() && time.Since(c.Start) < administratorVisit
		if c.Leaf || limit == 0 || open <= limit || visiting {
			kept = append(kept, c)
		} else {
			closing = append(closing, c)
		}
	}
	return kept, closing
}

// excessWatches returns by how much a user exceeds its limit of watches. The watches on leaf links prevent new watches from
// starting, but are not counted here. Closing a leaf link would cut off all clients of the NATS server behind it, and the watches
// would return when that server reconnects.
func (a *account) excessWatches(all []natsbus.Traffic) int64 {
	limit := a.limits().GetWatches()
	if limit == 0 {
		return 0
	}
	excess := a.watches.consumerCount() - limit
	for _, c := range all {
		if !c.Leaf {
			excess += c.Watches
		}
	}
	return excess
}

// enforceWatches brings a user within its limit of watches, and returns the connections that are left.
//
// The NATS server cannot refuse a subscription, so the connections that have added subscriptions are closed first. An excess
// remains after that only if the limit was lowered. The remaining excess is taken from whichever has the most watches: a single
// connection, or the user's KeyValue consumers together.
//
// For example, connections A and B have 6 and 3 watches, and the user has 4 consumers and a limit of 13.
// If B adds 2 watches, B is closed, although A has more. If instead the limit is lowered to 11, A is
// closed, because it has more watches than there are consumers. With 8 consumers and a limit of 15,
// both connections would stay, and the 2 newest consumers would end.
func (l *Ledger) enforceWatches(a *account, all []natsbus.Traffic) (kept []natsbus.Traffic) {
	added := func(c natsbus.Traffic) int64 {
		if a.admitted == nil { // the limit is new
			return 0
		}
		return max(0, c.Watches-a.admitted[c.ID])
	}
	excess := a.excessWatches(all)
	slices.SortFunc(all, func(x, y natsbus.Traffic) int {
		return cmp.Or(cmp.Compare(added(y), added(x)), cmp.Compare(y.Watches, x.Watches), cmp.Compare(y.ID, x.ID))
	})
	for _, c := range all {
		consumers := a.watches.consumerCount()
		consumersPay := added(c) == 0 && c.Watches <= consumers && excess <= consumers
		if c.Leaf || excess <= 0 || consumersPay {
			kept = append(kept, c)
			continue
		}
		a.throttle(limitWatches, 1)
		l.bus.Disconnect(c.ID)
		excess -= c.Watches
	}
	if excess > 0 {
		a.throttle(limitWatches, 1)
		a.watches.endNewest(excess, a.errWatches())
	}
	return kept
}
