package mvcc

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// The applier's side of retention. What the methods of this file change cannot be rolled back,
// so a command calls them last, when it can no longer fail.

// retainer returns the batch's retained.Writer, set to the current command.
func (b *batch) retainer() *retained.Writer {
	if b.retention == nil {
		live := &liveRecords{src: &b.src, b: b}
		b.retention = retained.NewWriter(b.src.view, b.rules, live, b.m.limits.retention, b.m.digest.retention)
		b.rules = b.retention.Rules
	}
	b.retention.Begin(b.src.ts, b.stamp.time)
	b.retention.ExpireEarlierMarkers = b.repeating || b.roster.GetVersion() != roster.Version3 // a restore has no version yet
	return b.retention
}

// retainChanges gives the command's changes to the rules that cover them.
func (b *batch) retainChanges() error {
	if b.rules.Len() > 0 {
		var buf [api.MaxNestedRules + 1]*retained.Rule
		for sub, v := range b.changes {
			if len(b.rules.Covering(buf[:0], v.key)) == 0 {
				continue
			}
			change := versionOf(v.key, v.rec)
			if v.deleted {
				change.Mod, change.Sub, change.Create = b.meta.revision+1, int64(sub), v.ended
				change.Deleted, change.Expired, change.Purged = true, v.expired, v.purged
			}
			if err := b.retainer().Record(change, b.marking); err != nil {
				return err
			}
		}
	}
	b.endRetention()
	return nil
}

func (b *batch) endRetention() {
	if b.marking = (retained.Marking{}); b.retention != nil {
		b.muts = b.retention.EndCommand(b.muts)
	}
}

// setRule creates or changes a rule, or removes it if the policy has 0 versions.
func (b *batch) setRule(prefix string, bucket bool, p retained.Policy) error {
	return b.retainer().SetRule(prefix, bucket, p, b.meta.revision)
}

// marker returns the marker that a rule has of a deleted key, or nil.
func (b *batch) marker(rule *retained.Rule, key []byte) (*retained.Version, error) {
	return b.retainer().Marker(rule, key)
}

// dropVersions is retained.Writer.Drop.
func (b *batch) dropVersions(rule *retained.Rule, key, end []byte, d retained.Drop) (dropped int64, next []byte, err error) {
	d.WholeKeys = b.roster.GetVersion() >= roster.Version4 // so that the journal can name the step's range
	return b.retainer().Drop(rule, key, end, d)
}

// ScanOnly reports whether the state machine reads a state key only in scans, so that a store need
// not index it.
func ScanOnly(stateKey []byte) bool { return retained.ScanOnly(stateKey) }

// RequireRetention returns the error for a retain or purge command in a cluster of an older
// version. A proposer must check it: older programs cannot decode these commands.
func (p *Published) RequireRetention() error {
	return roster.Require(p.Roster, roster.Version3, "retention")
}

func (b *batch) requireRetention() error {
	return roster.Require(b.roster, roster.Version3, "retention")
}

func (b *batch) retain(r *kvpb.RetainRequest) (*kvpb.RetentionResponse, error) {
	if err := b.requireRetention(); err != nil {
		return nil, err
	}
	if r.Versions == 0 && b.rules.Find(string(r.Prefix), false) == nil {
		return nil, api.Errorf(api.KindNotFound, "the prefix %q has no retention rule of its own", r.Prefix)
	}
	p := retained.Policy{Versions: r.Versions, ReplacedForMillis: r.ForMillis, DeletedForMillis: r.ForMillis}
	if r.ForMillis == 0 {
		p.DeletedForMillis = api.DeletedKeyMillis
	}
	if err := b.setRule(string(r.Prefix), false, p); err != nil {
		return nil, err
	}
	resp := &kvpb.RetentionResponse{Revision: b.meta.revision}
	if rule := b.rules.Find(string(r.Prefix), false); rule != nil {
		resp.Rules = append(resp.Rules, showRule(rule))
	}
	return resp, nil
}

func (b *batch) purge(r *kvpb.PurgeRequest) (*kvpb.PurgeResponse, error) {
	if err := b.requireRetention(); err != nil {
		return nil, err
	}
	resp := &kvpb.PurgeResponse{Revision: b.meta.revision}
	if b.meta.revision > max(b.meta.compacted, 1) {
		resp.CompactTo = b.meta.revision
	}
	var err error
	resp.Purged, resp.Next, err = b.dropVersions(nil, r.Key, r.RangeEnd, retained.Drop{})
	if resp.Next != nil && b.roster.GetVersion() >= roster.Version4 {
		r = &kvpb.PurgeRequest{Key: r.Key, RangeEnd: resp.Next}
	}
	b.effect = &command.Command{Op: &command.Command_Purge{Purge: r}}
	return resp, err
}

func (b *batch) sweep(s *command.Sweep) (*kvpb.RetentionResponse, error) {
	if err := b.requireRetention(); err != nil {
		return nil, err
	}
	low := s.GetLowSpace() && b.roster.GetVersion() >= roster.Version4
	return &kvpb.RetentionResponse{Revision: b.meta.revision}, b.retainer().Sweep(low, s.GetCopyBytes())
}

// SweepDue reports whether a command.Sweep with the given time, in Unix nanoseconds, has work
// to do, given enough space. See NextSweep.
func (p *Published) SweepDue(now int64) bool { return p.rules.Due(max(now, p.Time), false) }

// Retention lists the retention rules by prefix.
func (p *Published) Retention(*kvpb.RetentionListRequest) (*kvpb.RetentionResponse, error) {
	resp := &kvpb.RetentionResponse{Revision: p.Revision}
	for rule := range p.rules.All() {
		resp.Rules = append(resp.Rules, showRule(rule))
	}
	return resp, nil
}

func showRule(r *retained.Rule) *kvpb.RetentionRule {
	return &kvpb.RetentionRule{
		Prefix: []byte(r.Prefix), Versions: r.Policy.Versions, ForMillis: r.ReplacedForMillis, Revision: r.Since.Revision,
		Bucket: r.Bucket, Retained: r.Counts.Versions - r.Keys, RetainedBytes: r.Bytes - r.LiveBytes,
	}
}

// retention adds an effect of package retained:
//
//	'H' | tag 1 | length 4 | key | numbers, 8 each
func (d *digest) retention(tag byte, key []byte, numbers ...int64) {
	d.buf = append(d.buf, 'H', tag)
	d.bytes(key)
	for _, n := range numbers {
		d.words(uint64(n))
	}
}
