package subscribers

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// staleAfter is how long a plain subscriber may wait for a change while nothing is delivered. It outlasts a restart of a fan-out.
	staleAfter = 10 * time.Second
	// stallPagesMax bounds the pages of history that one check reads.
	stallPagesMax = 16
)

// stall follows a time in which no event is delivered, as when no fan-out is running. A plain subscriber cannot notice that, and
// would keep an old value. So it is disconnected, and reads its keys again.
//
// Each change is compared with the subscriptions only once, soon after its commit. A client that has reconnected is therefore not
// disconnected again for the same change.
type stall struct {
	delivered api.Position         // where the delivery has stopped
	examined  api.Position         // the changes up to here have been compared with the subscriptions
	waiting   map[uint64]time.Time // since when each connection has been waiting for a change
}

// closeStaleSubscribers disconnects the plain subscribers that wait for a change during a stall, until ctx ends.
func (d *Delivery) closeStaleSubscribers(ctx context.Context) {
	var s stall
	for range wait.Every(ctx, checkEvery) {
		state := d.State()
		stale := s.check(time.Now(), d.Position(), state.Revision, state.Events, d.Clients.PlainSubscribers)
		if len(stale) > 0 {
			d.Log.Warn("disconnected subscribers, because no fan-out has delivered their changes: start kvorum-watch", "connections", len(stale))
		}
		for _, id := range stale {
			d.Clients.Disconnect(id)
		}
	}
}

// check returns the connections that have waited for staleAfter. subscribers returns those that get the events of any of some subjects.
func (s *stall) check(
	now time.Time, delivered api.Position, applied int64, events func(mvcc.EventQuery) (*mvcc.EventPage, error), subscribers func(map[string]bool) []uint64,
) (stale []uint64) {
	if delivered != s.delivered || s.waiting == nil {
		*s = stall{delivered, delivered, map[uint64]time.Time{}}
		return nil
	}
	subjects := map[string]bool{}
	query := mvcc.EventQuery{Heeded: func(key []byte) bool {
		tokens, _ := subject.Event(key)
		subjects[api.SubjectWatch+tokens] = true
		return false // only the keys are needed
	}}
	for pages := 0; pages < stallPagesMax && position.End(applied).After(s.examined); pages++ {
		query.After = s.examined
		page, err := events(query)
		if err != nil { // the changes were compacted, so any subscriber may have missed one
			s.examined, subjects = position.End(applied), nil
			break
		}
		s.examined = page.Through
	}
	for _, id := range subscribers(subjects) {
		if s.waiting[id].IsZero() {
			s.waiting[id] = now
		}
	}
	for id, since := range s.waiting {
		if now.Sub(since) >= staleAfter {
			stale = append(stale, id)
			delete(s.waiting, id)
		}
	}
	return stale
}
