package main

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// checkPlacement keeps the root's internal for what is shared, and its test helpers in internal/testkit.
// The compiler keeps a program's internal to that program, and checkPublic refuses new public packages.
func checkPlacement(t *tree, report func(string, string, ...any)) {
	shared := func(p string) bool { return within(p, "internal") && layerOf(p) != development }
	users := map[string][]string{}
	t.productImports(func(f file, p string) {
		if owner := ownerOf(f.path); layerOf(p) == foundation && !within(p, "libs/api") && !slices.Contains(users[p], owner) {
			users[p] = append(users[p], owner)
		}
	})
	for dir, owners := range users {
		if len(owners) == 1 && !within(owners[0], "internal") {
			report(dir, "only %s uses it: move it to %s", owners[0], path.Join(owners[0], "internal"))
		}
	}
	t.goFiles(func(f file) {
		if !f.test && shared(f.path) && !strings.HasSuffix(f.syntax.Name.Name, "test") && slices.Contains(slices.Collect(maps.Values(f.imports())), "testing") {
			report(f.path, "a test helper: move it to internal/testkit")
		}
	})
}
