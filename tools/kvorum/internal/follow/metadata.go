package follow

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

const (
	// metadataEvery is how often the cluster's members, leases, users and roles are written to the backup if nothing else
	// requires it.
	metadataEvery = time.Hour
	// ttlUnknown is the value in recorder.leaseTTLs for a lease that ended before the backup could ask for its time to live. It
	// is never written to the backup: a restore chooses a time to live for such a lease.
	ttlUnknown = -1
	// pastLastEntry is the number of a journal entry that never exists. The answer to a BackupRequest for it has the cluster's
	// position and members, but no keys, leases or users.
	pastLastEntry = math.MaxUint64
)

// writeMetadata writes a page with the current members. The page also has all leases, and all users
// and roles, unless the chain's journal records those.
func (r *recorder) writeMetadata(ctx context.Context) error {
	p := r.nextPage()
	request := &kvpb.BackupRequest{WithoutKeys: true}
	if p.LeasesJournaled {
		request = &kvpb.BackupRequest{Entry: pastLastEntry}
	}
	metadata, err := r.ask(ctx, request)
	if err != nil {
		return err
	}
	r.leaseTTLs = map[int64]int64{}
	r.metadataAt = time.Now()
	r.journal.oneByOne = false // the nodes may have been upgraded
	r.journal.learnEnd(metadata.NextEntry)

	p.Members = metadata.Members
	r.addNewLeases(p, metadata.Leases)
	if !hasJournal(p) {
		p.Auth = metadata.Auth
	}
	return r.appendAndSync(p)
}

// addLeasesOfEvents adds the leases that a page's events name and the backup lacks. It is for chains
// whose journal has no leases.
//
// An event has only the id of its lease, and the lease may have ended since. The only way to learn the lease's time to live then
// is to fetch all leases as of the event's revision. The search goes backwards through the events, so it usually needs only one
// request. For example, if revision 7 names the new lease A and revision 9 the new lease B, the request for revision 9 returns B,
// and also A if A still existed.
func (r *recorder) addLeasesOfEvents(ctx context.Context, p *kvpb.BackupPage) error {
	for _, e := range slices.Backward(p.Events) {
		lease := e.Kv.Lease
		if lease == 0 || r.leaseTTLs[lease] != 0 {
			continue
		}
		metadata, err := r.ask(ctx, &kvpb.BackupRequest{Revision: e.Kv.ModRevision, WithoutKeys: true})
		if errors.Is(err, client.ErrCompacted) {
			metadata, err = r.ask(ctx, &kvpb.BackupRequest{WithoutKeys: true})
		}
		if err != nil {
			return err
		}
		r.leaseTTLs[lease] = ttlUnknown // stays if the answer lacks the lease, so that it is not asked for again
		r.addNewLeases(p, metadata.Leases)
		r.partialProgress()
	}
	return nil
}

// addNewLeases adds to a page those leases that the backup lacks, or has with another time to live.
func (r *recorder) addNewLeases(p *kvpb.BackupPage, leases []*kvpb.BackupLease) {
	for _, l := range leases {
		if r.leaseTTLs[l.Id] != l.TtlMillis {
			r.leaseTTLs[l.Id] = l.TtlMillis
			p.Leases = append(p.Leases, l)
		}
	}
}
