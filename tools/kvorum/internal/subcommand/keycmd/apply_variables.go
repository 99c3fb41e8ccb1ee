package keycmd

import (
	"slices"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// matchVariables renames each entry of a .env file to the existing key that maps to the same variable name, so that DB_HOST
// updates db/host. If the file has an entry with exactly a key's name, that key is not matched to any other entry. So http_proxy
// and HTTP_PROXY can both exist.
func matchVariables(prefix string, current keyset.Set, entries []keyfile.Entry) error {
	named := map[string]bool{}
	for _, e := range entries {
		named[e.Key] = true
	}
	candidates := map[string][]string{}
	for kv := range current.List(prefix) {
		if key := kv.Key[len(prefix):]; !named[key] {
			candidates[envvar.Name(key)] = append(candidates[envvar.Name(key)], key)
		}
	}
	places := map[string]string{}
	for i, e := range entries {
		name := envvar.Name(e.Key)
		keys := candidates[name]
		if _, exists := current.Get(prefix + e.Key); exists || len(keys) == 0 {
			continue
		}
		if len(keys) > 1 {
			return api.Errorf(api.KindDuplicateKey, "%s: keys %q and %q both map to the variable %s", e.Place, prefix+keys[0], prefix+keys[1], name)
		}
		if first, found := places[name]; found {
			return api.Errorf(api.KindDuplicateKey, "%s and %s both map to the key %q", first, e.Place, prefix+keys[0])
		}
		places[name], entries[i].Key = e.Place, keys[0]
	}
	return nil
}

// keepOmittedVariables removes from a plan the deletes of keys that map to protected variables, such as PATH, and returns those
// keys. kvorum dump leaves them out of a .env file, so applying that file with --prune would otherwise delete them.
func keepOmittedVariables(p *changeset.Plan) (kept []string) {
	p.Changes = slices.DeleteFunc(p.Changes, func(c changeset.Change) bool {
		omitted := c.To == nil && envvar.Protected(envvar.Name(c.Key()[len(p.Prefix):]))
		if omitted {
			kept = append(kept, c.Key())
		}
		return omitted
	})
	return kept
}
