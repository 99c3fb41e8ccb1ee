package keycmd

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// keysWithoutFiles returns an error for each key that the plan creates and that would prevent kvorum sync from writing the prefix as a
// directory of files.
func keysWithoutFiles(p *changeset.Plan, current keyset.Set) (problems []error) {
	created := map[string]bool{} // all key names after the plan; true for those that it creates
	for kv := range current.List(p.Prefix) {
		created[kv.Key[len(p.Prefix):]] = false
	}
	for _, c := range p.Changes {
		switch name := c.Key()[len(p.Prefix):]; {
		case c.To == nil:
			delete(created, name)
		case c.From == nil:
			created[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(created)) {
		if err := keyfile.CheckFileName(p.Prefix, name); err != nil && created[name] {
			problems = append(problems, err)
			continue
		}
		for parent := range keyfile.ParentDirs(name) {
			if isNew, exists := created[parent]; exists && (isNew || created[name]) {
				problems = append(problems, keyfile.ErrFileAndDirectory(p.Prefix+parent, p.Prefix+name))
				break
			}
		}
	}
	return problems
}
