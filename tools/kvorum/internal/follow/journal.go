package follow

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// journal is what a continuous backup knows of the cluster's journal, which has the changes of
// users, retention rules and buckets.
type journal struct {
	nextEntry uint64           // the cluster has the entries before this one
	fetched   *kvpb.BackupPage // the entry that was fetched last
}

// dueEntry returns the first entry that the backup lacks, or nil if there is none or the events
// before it have not all arrived.
func (f *following) dueEntry(ctx context.Context) (*kvpb.BackupPage, error) {
	last := f.dir.Last()
	if last.NextEntry == 0 || last.NextEntry >= f.nextEntry {
		return nil, nil
	}
	if f.fetched.GetEntry().GetNumber() != last.NextEntry {
		page, err := f.merged(ctx, &kvpb.BackupRequest{Entry: last.NextEntry})
		if err == nil {
			err = f.checkUID(page.ClusterUid)
		}
		if err != nil {
			return nil, err
		}
		if page.Entry.GetNumber() != last.NextEntry || page.Revision < last.Revision {
			return nil, api.Errorf(api.KindInternal, "entry %d of the cluster's journal does not follow revision %d of the backup: use a new directory", last.NextEntry, last.Revision)
		}
		f.fetched = page
	}
	arrived := last.Revision
	if f.whole > 0 {
		arrived = f.events[f.whole-1].Kv.ModRevision
	}
	if f.fetched.Revision > arrived {
		return nil, nil
	}
	return f.fetched, nil
}

// advanceTime makes a page complete up to the time of a change in it. That is never later than
// this machine's time, by which new bases are scheduled.
func advanceTime(p *kvpb.BackupPage, nanos int64) {
	p.TimeMillis = max(p.TimeMillis, min(time.Unix(0, nanos).UnixMilli(), time.Now().UnixMilli()))
}
