package apply

import (
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// MatchVariables renames the entries of a .env file to the current keys that have the same
// variable, so that DB_HOST updates db/host.
func MatchVariables(prefix string, current *client.Snapshot, entries []keyfile.Entry) error {
	keys := map[string][]string{}
	for kv := range current.List(prefix) {
		key := kv.Key[len(prefix):]
		keys[envvar.Name(key)] = append(keys[envvar.Name(key)], key)
	}
	places := map[string]string{}
	for i, e := range entries {
		name := envvar.Name(e.Key)
		if first, found := places[name]; found {
			return api.Errorf(api.KindDuplicateKey, "%s and %s both map to the variable %s", first, e.Place, name)
		}
		places[name] = e.Place
		if _, err := envvar.Names(prefix, keys[name]); err != nil {
			return fmt.Errorf("%s: %w", e.Place, err)
		}
		if len(keys[name]) == 1 {
			entries[i].Key = keys[name][0]
		}
	}
	return nil
}
