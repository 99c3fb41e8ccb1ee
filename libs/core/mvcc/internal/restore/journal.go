package restore

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// entriesOf returns all journal entries of a page.
func entriesOf(p *kvpb.BackupPage) []*kvpb.JournalEntry {
	if p.Entry == nil {
		return p.Entries
	}
	return append(slices.Clip(p.Entries), p.Entry)
}

// checkEntries checks the journal entries of a page, and returns the command that follows its
// events, nil for none.
func (r *Restore) checkEntries(p *kvpb.BackupPage) (*command.Command, error) {
	for _, e := range entriesOf(p) {
		if e.Auth != nil || (e != p.Entry && (len(e.Command) > 0 || e.Swept)) || e.MarkerTtlMillis < 0 || e.MarkerTtlMillis > api.MaxLeaseMillis {
			return nil, fmt.Errorf("the backup's journal entry %d is invalid", e.Number)
		}
		if e.Lease.GetTtlMillis() != 0 {
			if err := r.checkLease(e.Lease); err != nil {
				return nil, err
			}
		}
	}
	e := p.Entry
	if e.GetSwept() {
		return Sweep(), nil
	} else if len(e.GetCommand()) == 0 {
		return nil, nil
	}
	c := &command.Command{}
	if proto.Unmarshal(e.Command, c) != nil || !r.rules.Replayable(c) || e.Revision != p.Revision {
		return nil, fmt.Errorf("the backup's journal entry %d is not a command that can be replayed at revision %d", e.Number, p.Revision)
	}
	if err := r.rules.Check(c); err != nil {
		return nil, fmt.Errorf("the backup's journal entry %d: %w", e.Number, err)
	}
	return c, nil
}

// Sweep returns the command that replays a sweep.
func Sweep() *command.Command {
	return &command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{}}}
}

// markingsOf returns, by revision, the markers that a page's deletes left in buckets, unless they
// are the usual ones. c is the page's command.
func markingsOf(p *kvpb.BackupPage, c *command.Command) map[int64]retained.Marking {
	markings := map[int64]retained.Marking{}
	for _, e := range entriesOf(p) {
		if e.MadeRevision { // cluster version 3 does not say that purges and deletions leave no markers
			markings[e.Revision] = retained.Marking{TTLMillis: e.MarkerTtlMillis, NoMarker: e.NoMarkers || (e == p.Entry && c.BucketRequest() != nil)}
		}
	}
	return markings
}

// finalLeases returns the last change of each lease that a page's entries name.
func finalLeases(p *kvpb.BackupPage) (leases []*kvpb.BackupLease) {
	seen := map[int64]bool{}
	for _, e := range slices.Backward(entriesOf(p)) {
		if e.Lease != nil && !seen[e.Lease.Id] {
			seen[e.Lease.Id], leases = true, append(leases, e.Lease)
		}
	}
	return leases
}
