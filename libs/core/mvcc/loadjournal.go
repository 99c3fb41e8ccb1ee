package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/roster"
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
func checkEntries(p *kvpb.BackupPage) (*command.Command, error) {
	for _, e := range entriesOf(p) {
		if e.Auth != nil || e != p.Entry && (len(e.Command) > 0 || e.Swept) || e.MarkerTtlMillis < 0 || e.MarkerTtlMillis > api.MaxLeaseMillis {
			return nil, fmt.Errorf("the backup's journal entry %d is invalid", e.Number)
		}
		if e.Lease.GetTtlMillis() != 0 {
			if err := checkLoadedLease(e.Lease.Id, e.Lease.TtlMillis); err != nil {
				return nil, err
			}
		}
	}
	e := p.Entry
	if e.GetSwept() {
		return sweepCommand(), nil
	} else if len(e.GetCommand()) == 0 {
		return nil, nil
	}
	c := &command.Command{}
	if proto.Unmarshal(e.Command, c) != nil || !replayed(c) || e.Revision != p.Revision {
		return nil, fmt.Errorf("the backup's journal entry %d is not a command that can be replayed at revision %d", e.Number, p.Revision)
	}
	if err := Check(c); err != nil {
		return nil, fmt.Errorf("the backup's journal entry %d: %w", e.Number, err)
	}
	return c, nil
}

func sweepCommand() *command.Command {
	return &command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{}}}
}

// markingsOf returns, by revision, the markers that a page's deletes left in buckets, unless they
// are the usual ones. c is the page's command.
func markingsOf(p *kvpb.BackupPage, c *command.Command) map[int64]retained.Marking {
	markings := map[int64]retained.Marking{}
	for _, e := range entriesOf(p) {
		if e.MadeRevision { // cluster version 3 does not say that purges and deletions leave no markers
			markings[e.Revision] = retained.Marking{TTLMillis: e.MarkerTtlMillis, NoMarker: e.NoMarkers || e == p.Entry && c.BucketRequest() != nil}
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

func errEndedLeaseHasKeys(id int64) error {
	return fmt.Errorf("the backup ends the lease %016x, but does not delete its keys", uint64(id))
}

// leaseChanges grants and ends leases, after the events of their page.
func (l *Loader) leaseChanges(p *kvpb.BackupPage) error {
	leases := finalLeases(p)
	if len(leases) == 0 {
		return nil
	}
	return l.entry(l.m.meta.index+1, 0, func(b *batch) error {
		for _, changed := range leases {
			if err := b.loadLeaseChange(changed); err != nil {
				return err
			}
		}
		return b.commit()
	})
}

func (b *batch) loadLeaseChange(changed *kvpb.BackupLease) error {
	if changed.TtlMillis != 0 {
		return b.loadLease(changed.Id, changed.TtlMillis)
	}
	l, found, err := b.rows.lease(changed.Id)
	if err != nil || !found {
		return err
	} else if l.keys > 0 {
		return errEndedLeaseHasKeys(changed.Id)
	}
	_, err = b.endLease(changed.Id, &l, false)
	return err
}

// repeat applies c, the command of a page's journal entry, unless it is nil.
func (l *Loader) repeat(p *kvpb.BackupPage, c *command.Command) error {
	if c == nil {
		return nil
	}
	err := l.st.end()
	if r := c.GetBucketPurge(); err == nil && r != nil && r.Keep == 0 && len(r.To) > 0 && !p.Entry.NoMarkers {
		err = l.correctPurge(p, r)
	}
	for c != nil && err == nil {
		err = l.entry(l.m.meta.index+1, 0, func(b *batch) (err error) {
			c, err = b.repeat(c, p.Entry)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("the backup's journal entry %d: %w", p.Entry.Number, err)
	}
	return nil
}

// correctPurge corrects a purge that was recorded in cluster version 3. If its step stopped after
// the most live keys that a step visits, To says where, but it had already removed the earlier
// entries of the keys beyond. The next steps found nothing there, and were not recorded.
func (l *Loader) correctPurge(p *kvpb.BackupPage, r *kvpb.BucketPurgeRequest) error {
	from, _ := bucket.Filters{bucket.NewFilter(r.Bucket, r.Filter)}.Range()
	if bytes.Compare(r.From, from) > 0 {
		from = r.From
	}
	left, err := l.m.Published().Range(&kvpb.RangeRequest{Key: from, RangeEnd: r.To, CountOnly: true})
	visited := left.GetCount()
	for _, e := range p.Events {
		if p.Entry.MadeRevision && e.Kv.ModRevision == p.Entry.Revision {
			visited++
		}
	}
	if visited == int64(l.m.limits.purgeKeys) {
		r.To = nil
	}
	return err
}

// repeat runs the command of a journal entry, and returns the command that must follow, if any.
// Steps need not end where they did in the cluster: a purge continues with the rest of its range,
// and sweeps continue if the cluster had no work left.
func (b *batch) repeat(c *command.Command, e *kvpb.JournalEntry) (next *command.Command, err error) {
	defer func(loading *command.Roster) { b.roster = loading }(b.roster)
	b.roster = &command.Roster{Version: roster.Version3}
	b.meta.time = max(b.meta.time, e.TimeNanos) // not timedSince: the restored cluster has no history before its own
	b.stamp, b.repeating, b.bucketID = stamp{time: b.meta.time}, true, e.BucketId
	resp, err := b.run(c)
	if err != nil {
		return nil, err
	} else if len(b.changes) > 0 {
		return nil, errors.New("it changes keys")
	}
	if purged, ok := resp.(*kvpb.PurgeResponse); ok && len(purged.Next) > 0 {
		c.GetPurge().Key, next = purged.Next, c
	}
	if purged, ok := resp.(*kvpb.BucketPurgeResponse); ok && len(purged.Next) > 0 {
		c.GetBucketPurge().From, next = purged.Next, c
	}
	if err = b.commit(); next == nil && !e.SweepContinues && b.rules.Due(b.stamp.time, false) {
		next = sweepCommand()
	}
	return next, err
}
