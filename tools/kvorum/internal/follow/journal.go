package follow

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// journal is what a continuous backup knows of the cluster's journal, which has the changes that
// events do not show.
type journal struct {
	nextEntry uint64               // the cluster has the entries before this one
	fetched   []*kvpb.JournalEntry // that the backup lacks, from the first one on
	single    bool                 // a node has refused to send a batch: it is of an older release
}

// fetch gets the next entries, if the backup lacks any and none are waiting.
func (f *following) fetch(ctx context.Context) error {
	last := f.dir.Last()
	if len(f.fetched) > 0 || last.NextEntry == 0 || last.NextEntry >= f.nextEntry {
		return nil
	}
	page, err := f.rest(ctx, &kvpb.BackupRequest{Entry: last.NextEntry, Batch: !f.single})
	if errors.Is(err, client.ErrBadRequest) && !f.single {
		f.single = true
		return f.fetch(ctx)
	} else if err != nil {
		return err
	}
	f.fetched = page.Entries
	if page.Entry != nil {
		page.Entry.Auth = page.Auth
		f.fetched = append(f.fetched, page.Entry)
	}
	if len(f.fetched) == 0 || f.fetched[0].Number != last.NextEntry || f.fetched[0].Revision < last.Revision {
		f.fetched = nil
		return api.Errorf(api.KindInternal, "entry %d of the cluster's journal does not follow revision %d of the backup: use a new directory", last.NextEntry, last.Revision)
	}
	return nil
}

// dueEntries returns the entries for the next page: those whose preceding events have all arrived.
func (f *following) dueEntries() []*kvpb.JournalEntry {
	arrived := f.dir.Last().Revision
	if f.whole > 0 {
		arrived = f.events[f.whole-1].Kv.ModRevision
	}
	for n, e := range f.fetched {
		if e.Revision > arrived || n > 0 && (needsPage(e) || needsPage(f.fetched[0])) {
			return f.fetched[:n]
		}
	}
	return f.fetched
}

// needsPage reports whether a restore must apply an entry between two revisions. Others only
// concern leases and markers, and share a page with the events around them.
func needsPage(e *kvpb.JournalEntry) bool { return len(e.Command) > 0 || e.Swept || e.Auth != nil }

// addEntries adds due entries to a page that has the events before them.
func addEntries(p *kvpb.BackupPage, entries []*kvpb.JournalEntry) {
	for _, e := range entries {
		if needsPage(e) {
			p.Entry, p.Auth, e.Auth = e, e.Auth, nil
		} else if p.Entries = append(p.Entries, e); e.Lease.GetTtlMillis() != 0 {
			p.Leases = append(p.Leases, e.Lease) // for older programs, which ignore Entries
		}
		p.NextEntry = e.Number + 1
		advanceTime(p, e.TimeNanos)
	}
}

// advanceTime makes a page complete up to the time of a change in it. That is never later than
// this machine's time, by which new bases are scheduled.
func advanceTime(p *kvpb.BackupPage, nanos int64) {
	p.TimeMillis = max(p.TimeMillis, min(time.Unix(0, nanos).UnixMilli(), time.Now().UnixMilli()))
}
