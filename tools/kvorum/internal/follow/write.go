package follow

import (
	"context"
	"errors"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// write writes whole revisions, and the entries of the journal between them.
func (f *following) write(ctx context.Context) (err error) {
	defer func() {
		if failed := f.dir.Sync(); failed != nil {
			err = failed // unlike the others, it must not be retried
		}
	}()
	for {
		if err := f.fetch(ctx); err != nil {
			return err
		}
		n, entries := f.whole, f.dueEntries()
		if len(entries) > 0 {
			n = sort.Search(n, func(i int) bool { return f.events[i].Kv.ModRevision > entries[len(entries)-1].Revision })
		} else if n == 0 {
			return nil
		}
		if err := f.writePage(ctx, n, entries); err != nil {
			return err
		}
	}
}

// writePage writes the first n events, and the journal entries that belong to them.
func (f *following) writePage(ctx context.Context, n int, entries []*kvpb.JournalEntry) error {
	p := f.page()
	p.Events = f.events[:n]
	if !p.LeasesJournaled {
		if err := f.lookUpLeases(ctx, p); err != nil {
			return err
		}
	}
	if n > 0 {
		last := p.Events[n-1].Kv
		p.Revision, f.timed = last.ModRevision, last.TimeNanos != 0
		advanceTime(p, last.TimeNanos)
	}
	addEntries(p, entries)
	f.fetched = f.fetched[len(entries):]
	f.events, f.whole = f.events[n:], f.whole-n
	if f.whole == 0 {
		f.events, f.bytes = slices.Clone(f.events), 0
	}
	if err := f.dir.Append(p); err != nil {
		return err
	}
	f.progress()
	return nil
}

// page goes on where the backup ends.
func (f *following) page() *kvpb.BackupPage {
	last := f.dir.Last()
	p := &kvpb.BackupPage{
		Revision: last.Revision, TimeMillis: last.TimeMillis, ClusterId: last.ClusterId, ClusterUid: f.uid, Term: f.term,
		NextEntry: last.NextEntry, LeasesJournaled: last.LeasesJournaled,
	}
	if p.NextEntry == 0 {
		p.TimeMillis = max(p.TimeMillis, f.heard.UnixMilli())
	}
	return p
}

// gone stands for the time to live of a lease that ended before anybody asked for it. A
// restore gives it one.
const gone = -1

// lookUpLeases adds the leases that a page's events are the first to name. Below cluster version 4,
// the only way to learn the time to live of a lease that has ended is to fetch all of a revision.
func (f *following) lookUpLeases(ctx context.Context, p *kvpb.BackupPage) error {
	for _, e := range slices.Backward(p.Events) {
		if e.Kv.Lease == 0 || f.leases[e.Kv.Lease] != 0 {
			continue
		}
		there, err := f.rest(ctx, &kvpb.BackupRequest{Revision: e.Kv.ModRevision, WithoutKeys: true})
		if errors.Is(err, client.ErrCompacted) {
			there, err = f.rest(ctx, &kvpb.BackupRequest{WithoutKeys: true})
		}
		if err != nil {
			return err
		}
		f.leases[e.Kv.Lease] = gone
		p.Leases = append(p.Leases, f.unknown(there.Leases)...)
		f.working()
	}
	return nil
}

// unknown are the leases that the backup does not have yet, or otherwise.
func (f *following) unknown(leases []*kvpb.BackupLease) (list []*kvpb.BackupLease) {
	for _, l := range leases {
		if f.leases[l.Id] != l.TtlMillis {
			f.leases[l.Id] = l.TtlMillis
			list = append(list, l)
		}
	}
	return list
}

// writeRest writes the members as they are, and what the journal lacks of leases, users and roles.
func (f *following) writeRest(ctx context.Context) error {
	p, ask := f.page(), &kvpb.BackupRequest{WithoutKeys: true}
	if p.LeasesJournaled {
		ask = &kvpb.BackupRequest{Entry: math.MaxUint64}
	}
	there, err := f.rest(ctx, ask)
	if err != nil {
		return err
	}
	f.leases, f.rested, f.single = map[int64]int64{}, time.Now(), false
	p.Leases, p.Members, f.nextEntry = f.unknown(there.Leases), there.Members, max(f.nextEntry, there.NextEntry)
	if p.NextEntry == 0 {
		p.Auth = there.Auth
	}
	return f.add(p)
}

// add writes a page without events.
func (f *following) add(p *kvpb.BackupPage) error {
	if err := f.dir.Append(p); err != nil {
		return err
	}
	return f.dir.Sync()
}
