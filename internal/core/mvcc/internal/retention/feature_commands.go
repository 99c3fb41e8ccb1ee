package retention

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Apply implements feature.Applier.
func (a *Applier) Apply(c *command.Command) (proto.Message, error) {
	now := a.store.Command()
	if err := Require(now.Roster); err != nil {
		return nil, err
	}
	switch op := c.Op.(type) {
	case *command.Command_Retain:
		return a.retain(op.Retain)
	case *command.Command_Purge:
		return a.purge(op.Purge)
	}
	low := c.GetSweep().GetLowSpace() && capability.BoundedSweeps.In(now.Roster)
	return &kvpb.RetentionResponse{Revision: now.Revision}, a.Writer().Sweep(low, c.GetSweep().GetCopyBytes())
}

// Replay implements feature.Applier. It repeats a purge until the end of its range, because the steps need not end at the same
// keys as in the original cluster.
func (a *Applier) Replay(c *command.Command, _ *kvpb.BackupPage) (more bool, err error) {
	resp, err := a.Apply(c)
	if purged, ok := resp.(*kvpb.PurgeResponse); ok && len(purged.GetNext()) > 0 {
		c.GetPurge().Key, more = purged.Next, true
	}
	return more, err
}

// SetRule creates or changes a rule, or removes it if the policy has 0 versions.
func (a *Applier) SetRule(prefix string, bucket bool, p Policy) error {
	return a.Writer().SetRule(prefix, bucket, p, a.store.Command().Revision)
}

// Drop calls Writer.Drop for the current command.
func (a *Applier) Drop(rule *Rule, key, end []byte, d Drop) (dropped int64, next []byte, err error) {
	d.WholeKeys = capability.BoundedSweeps.In(a.store.Command().Roster) // end steps only between keys, so that the journal can record a step as a range of keys
	return a.Writer().Drop(rule, key, end, d)
}

func (a *Applier) retain(r *kvpb.RetainRequest) (*kvpb.RetentionResponse, error) {
	if r.Versions == 0 && a.rules.Find(string(r.Prefix), false) == nil {
		return nil, api.Errorf(api.KindNotFound, "the prefix %q has no retention rule of its own", r.Prefix)
	}
	p := Policy{Versions: r.Versions, ReplacedForMillis: r.ForMillis, DeletedForMillis: r.ForMillis}
	if r.ForMillis == 0 {
		p.DeletedForMillis = api.DeletedKeyMillis
	}
	if err := a.SetRule(string(r.Prefix), false, p); err != nil {
		return nil, err
	}
	a.store.Journal(&command.Command{Op: &command.Command_Retain{Retain: r}})
	resp := &kvpb.RetentionResponse{Revision: a.store.Command().Revision}
	if rule := a.rules.Find(string(r.Prefix), false); rule != nil {
		resp.Rules = append(resp.Rules, Show(rule))
	}
	return resp, nil
}

func (a *Applier) purge(r *kvpb.PurgeRequest) (resp *kvpb.PurgeResponse, err error) {
	now := a.store.Command()
	resp = &kvpb.PurgeResponse{Revision: now.Revision}
	if now.Revision > max(now.Compacted, 1) {
		resp.CompactTo = now.Revision
	}
	resp.Purged, resp.Next, err = a.Drop(nil, r.Key, r.RangeEnd, Drop{})
	if resp.Next != nil && capability.BoundedSweeps.In(now.Roster) {
		r = &kvpb.PurgeRequest{Key: r.Key, RangeEnd: resp.Next}
	}
	a.store.Journal(&command.Command{Op: &command.Command_Purge{Purge: r}})
	return resp, err
}

// Show converts a retention rule to the message that responses contain.
func Show(r *Rule) *kvpb.RetentionRule {
	return &kvpb.RetentionRule{
		Prefix: []byte(r.Prefix), Versions: r.Policy.Versions, ForMillis: r.ReplacedForMillis, Revision: r.Since.Revision,
		Bucket: r.Bucket, Retained: r.Counts.Versions - r.Keys, RetainedBytes: r.Bytes - r.LiveBytes,
	}
}
