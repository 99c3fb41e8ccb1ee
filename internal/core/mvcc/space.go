package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Space describes the free space of the voter that has the least, both on its disk and within its storage quota. The zero Space
// is unlimited. Space only decides which commands are proposed; applying a log entry never depends on it.
type Space struct {
	// Low is the no-space alarm: no data may be added.
	Low bool
	// CopyBytes is how many bytes of replaced values the retention rules may copy while space is low.
	CopyBytes int64
	// SpareBytes is the space for the markers with which retention rules record deletes, and for other small writes.
	SpareBytes int64
	// DeleteBytes is the space for the rows that deletes themselves write. The quota does not limit those rows.
	DeleteBytes int64
	// Busy says that the commands in flight could make retention rules copy more than CopyBytes.
	Busy bool
}

// DeleteAllowanceBytes is how much deletes may write after each compaction, however full the disk is.
const DeleteAllowanceBytes = 4 << 20

// scarceBytes is the free space below which Published.Cost should read the keys that a command deletes. With more free space, any
// delete fits, apart from the rows of retention rules and large ranges, which Cost estimates without reading keys.
const scarceBytes = 1 << 30

// Scarce reports whether free space is so low that Published.Cost should read the keys that a command deletes.
func (s Space) Scarce() bool { return s.Low || min(s.SpareBytes, s.DeleteBytes) < scarceBytes }

// Covers reports whether there is space for the rows of a command with the cost c. others is the number of bytes that other
// commands need.
func (s Space) Covers(c Cost, others int64) bool {
	return (c.RuleBytes == 0 || c.RuleBytes+c.DeleteBytes+others <= s.SpareBytes) && (c.DeleteBytes == 0 || c.DeleteBytes+others <= s.DeleteBytes)
}

// exhausted reports whether only commands that help to free space are accepted.
func (s Space) exhausted() bool { return s.Low && s.SpareBytes <= 0 }

// AddsData reports whether a command is refused whenever space is low. These commands are a put (alone or in any branch of a
// transaction), a Tick, the creation of a lease, retention rule or bucket, a change of a bucket's TTL, and a change that makes an
// administrator's retention rule keep more versions.
func (p *Published) AddsData(c *command.Command) bool {
	switch op := c.GetOp().(type) {
	case *command.Command_Put:
		return string(op.Put.GetKey()) != api.CompactionKey || len(op.Put.Value) > 0 || op.Put.Add != nil
	case *command.Command_LeaseGrant, *command.Command_Tick:
		return true
	case *command.Command_BucketSet:
		// Updating a bucket is allowed, because it can shorten the history. A change of the TTL is refused, because it rewrites
		// keys.
		old := p.Bucket(op.BucketSet.Name)
		return !op.BucketSet.Update || (old != nil && old.Settings.TtlMillis != op.BucketSet.Settings.GetTtlMillis())
	case *command.Command_BucketWrite:
		return op.BucketWrite.Operation == kvpb.BucketWriteRequest_PUT
	case *command.Command_Retain:
		old := p.rules.Find(string(op.Retain.Prefix), false)
		return op.Retain.Versions > 0 && (old == nil || op.Retain.Versions > old.Policy.Versions)
	case *command.Command_Txn:
		return query.AnyOp(op.Txn, func(op *kvpb.RequestOp) bool { return op.GetPut() != nil })
	}
	return false
}

// Fits reports whether there is enough space to propose a command other than a sweep. It reads the store only when space is
// exhausted, and returns false if that read fails.
func (p *Published) Fits(c *command.Command, cost Cost, s Space) bool {
	switch {
	case s == Space{}:
		return true
	case s.Low && p.AddsData(c), s.exhausted() && !p.helps(c), !s.Covers(cost, 0):
		return false
	}
	// In cluster version 3, a delete cannot postpone the copying of retained values. Free space is measured only at intervals, so
	// there must be room for the copies of several log entries.
	const entries = 8
	if s.Low && !capability.BoundedSweeps.In(p.Roster) && s.CopyBytes < entries*int64(p.m.limits.retention.CopyBytes) {
		return cost.CopyBytes == 0
	}
	return true
}

// helps reports whether a command can free space or withdraw access. A delete without effect does not help: it still writes a few
// rows, and its reply is remembered.
func (p *Published) helps(c *command.Command) bool {
	switch op := c.Op.(type) {
	case *command.Command_DeleteRange:
		return p.hasKeys(op.DeleteRange)
	case *command.Command_Txn:
		return query.AnyOp(op.Txn, func(op *kvpb.RequestOp) bool { return op.GetDeleteRange() != nil && p.hasKeys(op.GetDeleteRange()) })
	case *command.Command_LeaseRevoke:
		exists, err := p.HasLeases([]int64{op.LeaseRevoke.Id})
		return err == nil && exists[0]
	case *command.Command_Auth:
		for _, change := range op.Auth.Changes {
			if change.GetAddUser() != nil || change.GetAddRole() != nil || change.GetGrant() != nil || change.GetGrantRole() != nil {
				return false
			}
		}
	}
	return true
}

func (p *Published) hasKeys(r *kvpb.DeleteRangeRequest) bool {
	resp, err := p.Range(&kvpb.RangeRequest{Key: r.Key, RangeEnd: r.RangeEnd, CountOnly: true})
	return err == nil && resp.Count > 0
}

// NextSweep returns the Sweep command that the leader should propose at the given time, in Unix nanoseconds, or nil. The leader
// proposes one sweep at a time.
func (p *Published) NextSweep(now int64, s Space) (*command.Command, error) {
	sweep := &command.Sweep{}
	due := p.rules.Due(max(now, p.Time), s.Low && s.CopyBytes <= 0)
	var err error
	switch limits := p.m.limits.retention; {
	case capability.BoundedSweeps.In(p.Roster):
		sweep.LowSpace = (s.Low || s.Busy) && p.rules.Len() > 0
		if sweep.LowSpace {
			sweep.CopyBytes = max(s.CopyBytes, 0)
		}
		due = due || sweep.LowSpace != p.rules.Low() || purgesDue(&p.purges, now)
	case due && s.Low && s.CopyBytes < int64(limits.CopyBytes):
		// In cluster version 3, a sweep cannot skip the copying of values, so the whole sweep waits if it would copy too much.
		err = p.readRetained(func(r *retention.Reader) (err error) {
			due, err = r.CopiesWithin(limits, max(s.CopyBytes, 0))
			return err
		})
	}
	if err != nil || !due {
		return nil, err
	}
	return &command.Command{Op: &command.Command_Sweep{Sweep: sweep}}, nil
}

// AlarmSweep returns a Sweep command that stops later commands from copying values into retention rules. It returns nil if there
// is enough space for those copies, or if an earlier sweep has already stopped the copying.
func (p *Published) AlarmSweep(s Space) *command.Command {
	if (!s.Low && !s.Busy) || p.rules.Len() == 0 || p.rules.Low() || !capability.BoundedSweeps.In(p.Roster) {
		return nil
	}
	return &command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{LowSpace: true}}}
}

// Uncopied returns the prefix of a retention rule that has yet to copy deleted values. Until the rule has copied them, or they
// are purged, compaction frees nothing that was deleted later.
func (p *Published) Uncopied() (prefix string, ok bool) {
	if p.rules.Hold() != 0 {
		for r := range p.rules.All() {
			if r.Holding() {
				return r.Prefix, true
			}
		}
	}
	return "", false
}

// RemovingRules reports whether sweeps have yet to delete the versions that a removed retention rule has kept.
func (p *Published) RemovingRules() bool { return p.rules.Removing() }
