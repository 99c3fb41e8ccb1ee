package continuous

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// writePending appends the complete revisions that have arrived, and the journal entries between
// them, and syncs the backup.
//
// The journal has the changes that events do not show. Most journal entries, such as a change of users or of a retention rule,
// must be restored between two revisions. A restore applies a page's field Entry after the page's events, so such an entry ends
// its page, and is the only entry there (see needsOwnPage). Entries about leases and bucket markers carry their revision, so any
// number of them can share a page's field Entries.
//
// For example, the revisions 7 to 11 have arrived, and the journal has
//
//	entry 3, at revision 7:  a lease was granted
//	entry 4, at revision 8:  another lease was granted
//	entry 5, at revision 9:  a user was added
//	entry 6, at revision 11: the first lease has ended
//	entry 7, at revision 12: the second lease has ended
//
// writePending then appends three pages:
//
//	Events  Entries  Entry  Revision  NextEntry
//	7, 8    3, 4            8         5
//	9                5      9         6
//	10, 11  6               11        7
//
// Entry 7 stays pending until revision 12 has arrived.
func (r *recorder) writePending(ctx context.Context) (err error) {
	defer func() {
		// An error of Sync replaces any other error, because the caller might retry after the other error.
		if syncErr := r.dest.Sync(); syncErr != nil {
			err = syncErr
		}
	}()
	for {
		if err := r.fetchEntries(ctx); err != nil {
			return err
		}
		entries := r.journal.due(r.pending.lastComplete(r.dest.Last().Revision))
		eventCount := r.pending.complete
		if len(entries) > 0 {
			eventCount = r.pending.countThrough(entries[len(entries)-1].Revision)
		} else if eventCount == 0 {
			return nil
		}
		if err := r.appendChanges(ctx, eventCount, entries); err != nil {
			return err
		}
	}
}

// appendChanges appends one page with the first eventCount pending events and the given pending journal entries, and removes both
// from their queues. It removes them even if Append fails: an error ends the attempt, and the next attempt reads everything after
// dest.Last() again.
func (r *recorder) appendChanges(ctx context.Context, eventCount int, entries []*kvpb.JournalEntry) error {
	p := r.nextPage()
	p.Events = r.pending.events[:eventCount]
	if eventCount > 0 {
		newest := p.Events[eventCount-1].Kv
		p.Revision = newest.ModRevision
		advanceTime(p, newest.TimeNanos)
	}
	addEntries(p, entries)
	r.journal.fetched = r.journal.fetched[len(entries):]
	r.pending.remove(eventCount)
	if err := r.dest.Append(p); err != nil {
		return err
	}
	r.progress()
	return nil
}

// nextPage returns a page without changes that ends where the backup ends now.
func (r *recorder) nextPage() *kvpb.BackupPage {
	last := r.dest.Last()
	return &kvpb.BackupPage{
		Revision: last.Revision, TimeMillis: last.TimeMillis, ClusterId: last.ClusterId, ClusterUid: r.uid, Term: r.term,
		NextEntry: last.NextEntry, LeasesJournaled: last.LeasesJournaled,
	}
}

// advanceTime raises the timestamp of a page to the time of a change in it, but not beyond this machine's current time. New bases
// are scheduled by the pages' timestamps, so a cluster whose clock is ahead must not push the timestamps into the future.
func advanceTime(p *kvpb.BackupPage, changeNanos int64) {
	p.TimeMillis = max(p.TimeMillis, min(time.Unix(0, changeNanos).UnixMilli(), time.Now().UnixMilli()))
}

// appendAndSync writes a page that has no events.
func (r *recorder) appendAndSync(p *kvpb.BackupPage) error {
	if err := r.dest.Append(p); err != nil {
		return err
	}
	return r.dest.Sync()
}
