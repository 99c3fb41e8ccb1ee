package follow

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// writePending appends the complete revisions that have arrived, and the journal entries between
// them, and syncs the backup.
//
// A restore applies the pages in order, and a page's Entry after its events. So a page ends where an
// entry needs a page of its own. For example, the revisions 7 to 10 have arrived, and the journal has
//
//	entry 3, at revision 7:  a lease was granted
//	entry 4, at revision 8:  a user was added
//	entry 5, at revision 11: a lease has ended
//
// writePending then appends three pages:
//
//	events  entry  Revision  NextEntry
//	7       3      7         4
//	8       4      8         5
//	9, 10          10        5
//
// Entry 5 stays pending until revision 11 has arrived.
func (r *recorder) writePending(ctx context.Context) (err error) {
	defer func() {
		// The error of a sync replaces any other, because the other one might be retried.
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

// appendChanges appends one page with the first pending events and the first pending journal entries,
// and removes both from what is pending.
func (r *recorder) appendChanges(ctx context.Context, eventCount int, entries []*kvpb.JournalEntry) error {
	p := r.nextPage()
	p.Events = r.pending.events[:eventCount]
	if !p.LeasesJournaled {
		if err := r.addLeasesOfEvents(ctx, p); err != nil {
			return err
		}
	}
	if eventCount > 0 {
		newest := p.Events[eventCount-1].Kv
		p.Revision = newest.ModRevision
		advanceTime(p, newest.TimeNanos)
		r.eventsTimed = newest.TimeNanos != 0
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
	p := &kvpb.BackupPage{
		Revision: last.Revision, TimeMillis: last.TimeMillis, ClusterId: last.ClusterId, ClusterUid: r.uid, Term: r.term,
		NextEntry: last.NextEntry, LeasesJournaled: last.LeasesJournaled,
	}
	if !hasJournal(p) { // the changes of such a cluster have no times, so their arrival stands in
		p.TimeMillis = max(p.TimeMillis, r.heardAt.UnixMilli())
	}
	return p
}

// advanceTime raises the time of a page to that of a change in it, but not beyond this machine's time.
// Bases are scheduled by the times of pages, so a cluster whose clock is ahead must not move those.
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
