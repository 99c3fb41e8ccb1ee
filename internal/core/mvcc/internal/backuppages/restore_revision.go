package backuppages

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Revision has all events of one revision.
type Revision struct {
	Events  []*kvpb.Event
	Marking retention.Marking
	// Rewrites says that the revision puts and deletes the same key. Events then has no packed deletes (see package deleterun).
	Rewrites bool
}

// keyChanges is what the events of a revision have done to one key so far.
type keyChanges struct {
	put     bool // one of the events is a put
	deleted bool // the last event is a delete
}

// newRevision builds a Revision from its events. It refuses events that put a key twice, or delete it twice in a row.
//
// It does not track the keys that occur only in packed runs of deletes (see package deleterun), which can have millions of keys.
// For those keys, the RestoreTarget refuses the delete of a key that does not exist.
func newRevision(events []*kvpb.Event, marking retention.Marking) (Revision, error) {
	r := Revision{Events: events, Marking: marking}
	if len(events) == 1 && !deleterun.Is(events[0]) {
		return r, nil
	}
	keys := map[string]keyChanges{}
	for _, e := range events {
		if !deleterun.Is(e) {
			keys[string(e.Kv.Key)] = keyChanges{}
		}
	}
	err := deleterun.Each(events, func(e *kvpb.Event) error {
		before, followed := keys[string(e.Kv.Key)]
		if !followed {
			return nil
		}
		deletes := e.Type == kvpb.Event_DELETE
		if (deletes && before.deleted) || (!deletes && before.put) {
			return fmt.Errorf("the backup changes the key %q twice in revision %d", e.Kv.Key, e.Kv.ModRevision)
		}
		r.Rewrites = r.Rewrites || before.put || before.deleted
		keys[string(e.Kv.Key)] = keyChanges{put: before.put || !deletes, deleted: deletes}
		return nil
	})
	if err != nil || !r.Rewrites {
		return r, err
	}
	r.Events = nil
	err = deleterun.Each(events, func(e *kvpb.Event) error {
		r.Events = append(r.Events, e)
		return nil
	})
	return r, err
}
