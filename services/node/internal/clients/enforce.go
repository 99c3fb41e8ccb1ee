package clients

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/usage"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// administratorVisit is how long a user with the role root may keep a connection above its limit.
// That is enough to raise the limit.
const administratorVisit = 10 * time.Second

// enforcement is what Run remembers of a user between two inspections.
type enforcement struct {
	// admitted has the subscriptions to events of each connection, as of the last time that the user
	// was within its limits. A connection with more has caused the excess.
	admitted map[uint64]int64
	// silence is the check that began when the user was found above a limit.
	silence natsbus.SilenceCheck
}

func (a *account) administrator() bool { return slices.Contains(a.user.GetRoles(), auth.Root) }

// AdmitConnection is for natsbus.ClientBus.LimitConnections.
func (l *Ledger) AdmitConnection(principal string, open int) bool {
	a := l.current().of(principal)
	limit := a.limits().GetConnections()
	return limit == 0 || int64(open) < limit || a.administrator()
}

// RefusedConnection is for natsbus.ClientBus.OnConnectionLimit.
func (l *Ledger) RefusedConnection(principal string) {
	a := l.current().of(principal)
	a.throttle(limitConnections, 1)
	a.refusals.Add(1)
}

// Changed must be called after users have changed.
func (l *Ledger) Changed() { l.changed.Notify() }

// Run enforces the limits of connections and watches until ctx ends. It is idle while there are none.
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

// enforce ends what exceeds a limit, and reports whether any user has one. It ends nothing before the
// user's dead connections are gone, because they may be the whole excess.
func (l *Ledger) enforce() bool {
	limited, checked := map[string]*account{}, map[string]bool{}
	for principal, a := range l.current().accounts {
		if a.limits().GetConnections() == 0 && a.limits().GetWatches() == 0 {
			a.enforcement = enforcement{}
			continue
		}
		limited[principal], checked[principal] = a, a.silence != nil && a.silence.Done()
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

// settle records the connections with which a user is within its limits.
func (a *account) settle(all []natsbus.Traffic) {
	a.enforcement = enforcement{admitted: map[uint64]int64{}}
	for _, c := range all {
		a.admitted[c.ID] = c.Watches
	}
	a.watches.subscriptions.Store(subscriptions(all))
}

// fitConnections separates the newest connections above the limit from the others.
func (a *account) fitConnections(all []natsbus.Traffic) (kept, closing []natsbus.Traffic) {
	limit, open := a.limits().GetConnections(), int64(0)
	for _, c := range all {
		if !c.Leaf {
			open++
		}
		if c.Leaf || limit == 0 || open <= limit || a.administrator() && time.Since(c.Start) < administratorVisit {
			kept = append(kept, c)
		} else {
			closing = append(closing, c)
		}
	}
	return kept, closing
}

// excessWatches returns by how much a user exceeds its limit of watches. The watches of leaf links keep
// new ones from starting, but are no excess: closing a link would cut off all clients of a hub, and the
// watches would return with the link.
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
// The NATS server cannot refuse a subscription, so the connections that have added some are closed first.
// An excess remains only if the limit was lowered. That is taken from whoever has the most watches: a
// connection, or the consumers.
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
		if c.Leaf || excess <= 0 || added(c) == 0 && c.Watches <= a.watches.consumerCount() && excess <= a.watches.consumerCount() {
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
