package continuous

import (
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// pendingEntries has the entries of the cluster's journal that the backup lacks. The journal lists the changes that events do not
// show, such as those of users and leases. The event feed does not deliver its entries, but only says how many there are, so the
// backup fetches them separately.
type pendingEntries struct {
	// end is the highest NextEntry that the cluster has reported: all journal entries before that number exist. When a page of
	// the feed arrives, end is raised before the page's events are queued for writing. So no event is written ahead of a journal
	// entry that precedes it.
	end uint64
	// fetched has consecutive entries. Invariant: the first one is number dest.Last().NextEntry.
	fetched []*kvpb.JournalEntry
}

// learnEnd raises end to the NextEntry of a reply. It never lowers end, because the reply may come from a node that lags.
func (j *pendingEntries) learnEnd(nextEntry uint64) { j.end = max(j.end, nextEntry) }

// due returns the journal entries for the backup's next page. arrived is the newest revision whose events have all arrived. The
// result is either one entry that needs its own page, or any number of entries that do not.
func (j *pendingEntries) due(arrived int64) []*kvpb.JournalEntry {
	for n, e := range j.fetched {
		tooEarly := e.Revision > arrived
		cannotShare := n > 0 && (needsOwnPage(e) || needsOwnPage(j.fetched[0]))
		if tooEarly || cannotShare {
			return j.fetched[:n]
		}
	}
	return j.fetched
}

// needsOwnPage reports whether a restore must apply a journal entry between two revisions. The other entries only concern leases
// and bucket markers, and can share a page with each other and with the events around them.
func needsOwnPage(e *kvpb.JournalEntry) bool { return len(e.Command) > 0 || e.Swept || e.Auth != nil }

// fetchEntries fetches the next journal entries if the backup lacks some, and no fetched entries are waiting to be written.
func (r *recorder) fetchEntries(ctx context.Context) error {
	j, last := &r.journal, r.dest.Last()
	if len(j.fetched) > 0 || last.NextEntry >= j.end {
		return nil
	}
	answer, err := r.ask(ctx, &kvpb.BackupRequest{Entry: last.NextEntry, Batch: true})
	if err != nil {
		return err
	}
	entries := answer.Entries
	if len(entries) == 0 || entries[0].Number != last.NextEntry || entries[0].Revision < last.Revision {
		return api.Errorf(api.KindInternal, "entry %d of the cluster's journal does not follow revision %d of the backup: use a new directory", last.NextEntry, last.Revision)
	}
	j.fetched = entries
	return nil
}

// addEntries adds the journal entries that pendingEntries.due has returned to a page that has the events before them.
func addEntries(p *kvpb.BackupPage, entries []*kvpb.JournalEntry) {
	for _, e := range entries {
		if needsOwnPage(e) {
			p.Entry, p.Auth = e, e.Auth
			e.Auth = nil // the backup format stores users and roles in the page, not in the entry
		} else {
			p.Entries = append(p.Entries, e)
			if e.Lease.GetTtlMillis() != 0 { // the format also lists a grant in Leases
				p.Leases = append(p.Leases, e.Lease)
			}
		}
		p.NextEntry = e.Number + 1
		advanceTime(p, e.TimeNanos)
	}
}
