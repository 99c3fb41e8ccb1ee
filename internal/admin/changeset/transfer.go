package changeset

import (
	"bytes"
	"context"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// Transfer copies or moves a key, or all keys of a prefix. Keys with a lease or TTL belong to running programs, so it neither
// transfers nor overwrites them. For example, moving the key of a lock's waiter could make it the holder of another lock.
type Transfer struct {
	Source, Target string
	Prefix         bool // Source and Target are prefixes
	Move           bool // delete the sources
	Force          bool // overwrite targets that have another value
}

// TransferPlan is what a transfer changes, and why it leaves other keys alone. All names are sorted.
type TransferPlan struct {
	Plan // has one change for each source key, so that no transaction deletes a key without writing its copy

	Sources       int      // the keys that Source selects, without the ephemeral ones
	EphemeralKeys []string // sources that stay because they have a lease or TTL
	Overrides     []string // those of EphemeralKeys for which MayBeOverride holds
	// The plan must not be committed if EphemeralTargets or DifferentTargets is not empty.
	EphemeralTargets []string // existing target keys that have a lease or TTL
	DifferentTargets []string // existing target keys with another value than their source; empty with Force
}

// Overlaps reports whether a key can be both a source and a target.
func (t Transfer) Overlaps() bool {
	if t.Prefix {
		return strings.HasPrefix(t.Source, t.Target) || strings.HasPrefix(t.Target, t.Source)
	}
	return t.Source == t.Target
}

func (t Transfer) span(name string) client.Span {
	if t.Prefix {
		return client.Prefix(name)
	}
	return client.Key(name)
}

// Plan reads the sources and the targets at one revision. Committing the plan fails if one of its
// sources or targets has changed since then, or if a permanent key was written below the source prefix.
func (t Transfer) Plan(ctx context.Context, c *client.Client) (*TransferPlan, error) {
	if t.Overlaps() {
		return nil, api.Errorf(api.KindBadRequest, "%q and %q overlap", t.Source, t.Target)
	}
	ctx = client.OneStore(ctx)
	// Get the current revision. Unlike the reads at a fixed revision below, this read waits until a bucket purge in progress has
	// removed the sources and the targets.
	now, err := c.Txn().Then(client.Range(t.span(t.Source), client.CountOnly()), client.Range(t.span(t.Target), client.CountOnly())).Commit(ctx)
	if err != nil {
		return nil, err
	}
	at, targets := client.Moment{Revision: now.Revision}, map[string]client.KeyValue{}
	for target, err := range c.ListAt(ctx, t.span(t.Target), at) {
		if err != nil {
			return nil, err
		}
		targets[target.Key] = target
	}
	// With Prune, a plan checks that no key was added to its prefix.
	p := &TransferPlan{Prefix: t.Source, Options: Options{Prune: t.Prefix}, Revision: at.Revision}
	for source, err := range c.ListAt(ctx, t.span(t.Source), at) {
		switch {
		case err != nil:
		case source.Ephemeral():
			err = p.skip(ctx, c, source)
		default:
			err = t.add(p, &source, targets)
		}
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// skip records a source key with a lease or TTL.
func (p *TransferPlan) skip(ctx context.Context, c *client.Client, source client.KeyValue) error {
	p.EphemeralKeys = append(p.EphemeralKeys, source.Key)
	override, err := MayBeOverride(ctx, c, source)
	if override {
		p.Overrides = append(p.Overrides, source.Key)
	}
	return err
}

// add records in the plan how one permanent source key is transferred, or why it is not.
func (t Transfer) add(p *TransferPlan, source *client.KeyValue, targets map[string]client.KeyValue) error {
	p.Sources++
	name := t.Target + strings.TrimPrefix(source.Key, t.Source)
	if len(name) > api.MaxKeyBytes {
		return api.Errorf(api.KindBadKey, "the new name of %q would have %d bytes, the limit is %d", source.Key, len(name), api.MaxKeyBytes)
	}
	put := Change{To: &client.KeyValue{Key: name, Value: source.Value, BucketOwned: source.BucketOwned}, Counterpart: source, DeletesCounterpart: t.Move}
	target, exists := targets[name]
	put.To.NeverExpires = source.NeverExpires || target.NeverExpires // a transfer never makes a key expire
	switch {
	case !exists:
		p.Changes = append(p.Changes, put)
	case target.Ephemeral():
		p.EphemeralTargets = append(p.EphemeralTargets, name)
	case bytes.Equal(target.Value, source.Value) && target.NeverExpires == put.To.NeverExpires:
		if t.Move {
			p.Changes = append(p.Changes, Change{From: source, Counterpart: &target})
		}
	case t.Force, bytes.Equal(target.Value, source.Value):
		put.From = &target
		p.Changes = append(p.Changes, put)
	default:
		p.DifferentTargets = append(p.DifferentTargets, name)
	}
	return nil
}

// MayBeOverride reports whether a key with a lease or TTL may be a setting that is overridden for a while, so that a copy without
// it would be incomplete. That holds for every key with a TTL. A key with a lease belongs to a running program, unless its previous
// or its first version had no lease. Versions that the store no longer has count as having one.
func MayBeOverride(ctx context.Context, c *client.Client, kv client.KeyValue) (bool, error) {
	if kv.Lease == 0 || kv.Version == 1 {
		return kv.Lease == 0, nil
	}
	for _, revision := range []int64{kv.ModRevision - 1, kv.CreateRevision}[:min(kv.Version-1, 2)] {
		for earlier, err := range c.ListAt(ctx, client.Key(kv.Key), client.Moment{Revision: revision}) {
			switch {
			case IsOutsideHistory(err):
			case err != nil:
				return false, err
			case earlier.Lease == 0:
				return true, nil
			}
		}
	}
	return false, nil
}
