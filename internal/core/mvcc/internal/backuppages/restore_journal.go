package backuppages

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// entriesOf returns all journal entries of a page.
func entriesOf(p *kvpb.BackupPage) []*kvpb.JournalEntry {
	if p.Entry == nil {
		return p.Entries
	}
	return append(slices.Clip(p.Entries), p.Entry)
}

// checkEntries checks the journal entries of a page. It returns the command to replay after the page's events, or nil.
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
		return SweepCommand(), nil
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

// SweepCommand returns the command with which a restore replays a sweep, a step of the retention rules' background work.
func SweepCommand() *command.Command {
	return &command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{}}}
}

// markingsOf returns, by revision, which markers the deletes of a page must leave in buckets. Revisions with the default markers
// are left out. c is the command to replay for the page.
func markingsOf(p *kvpb.BackupPage, c *command.Command) map[int64]retention.Marking {
	markings := map[int64]retention.Marking{}
	for _, e := range entriesOf(p) {
		if e.MadeRevision { // in cluster version 3, the journal entries of purges and deletions do not set NoMarkers
			markings[e.Revision] = retention.Marking{TTLMillis: e.MarkerTtlMillis, NoMarker: e.NoMarkers || (e == p.Entry && c.BucketRequest() != nil)}
		}
	}
	return markings
}

// finalLeases returns the last change of each lease that a page's journal entries name.
func finalLeases(p *kvpb.BackupPage) (leases []*kvpb.BackupLease) {
	seen := map[int64]bool{}
	for _, e := range slices.Backward(entriesOf(p)) {
		if e.Lease != nil && !seen[e.Lease.Id] {
			seen[e.Lease.Id], leases = true, append(leases, e.Lease)
		}
	}
	return leases
}
