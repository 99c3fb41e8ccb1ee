package keycmd

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// This file plans the changes that make the keys of a prefix match a set of entries.

// newApplyPlan compares entries with the current keys. An entry is permanent, so it differs from any key with a lease or TTL.
func newApplyPlan(prefix string, current keyset.Set, entries []keyfile.Entry, o changeset.Options) (*changeset.Plan, error) {
	p := &changeset.Plan{Prefix: prefix, Options: o, Revision: current.Revision()}
	wanted := map[string]bool{}
	for _, e := range entries {
		c := changeset.Change{To: &client.KeyValue{Key: prefix + e.Key, Value: e.Value}}
		wanted[c.Key()] = true
		if kv, found := current.Get(c.Key()); found && (o.Missing || (bytes.Equal(kv.Value, e.Value) && !kv.Ephemeral())) {
			continue
		} else if found {
			c.From = &kv
		}
		if len(c.Key()) > api.MaxKeyBytes {
			return nil, api.Errorf(api.KindBadKey, "%s: the key has %d bytes, the limit is %d", e.Place, len(c.Key()), api.MaxKeyBytes)
		}
		if p.Fit([]changeset.Change{c}, api.MaxTxnOps) == 0 {
			return nil, api.Errorf(api.KindTooLarge, "%s: the value has %d bytes; a write has at most %d, keys included", e.Place, len(e.Value), api.MaxRequestBytes)
		}
		p.Changes = append(p.Changes, c)
	}
	for kv := range current.List(prefix) {
		switch {
		case !o.Prune || wanted[kv.Key]:
		case p.Skips(kv):
			p.Skipped++
		default:
			p.Changes = append(p.Changes, changeset.Change{From: &kv})
		}
	}
	slices.SortFunc(p.Changes, func(a, b changeset.Change) int { return strings.Compare(a.Key(), b.Key()) })
	return p, nil
}

// ephemeralKeys returns the keys with a lease or TTL that a plan overwrites or deletes.
func ephemeralKeys(p *changeset.Plan) (keys []string) {
	for _, c := range p.Changes {
		if c.From != nil && c.From.Ephemeral() {
			keys = append(keys, c.Key())
		}
	}
	return keys
}
