package main

import (
	"path"
	"slices"
	"strings"
)

// publicPackages are the packages that other modules can import, apart from those below tests and
// libs/shared. The list is closed: new code goes below an internal.
var publicPackages = strings.Fields(`
	libs/api libs/api/kvjson libs/api/kvpb libs/api/subject libs/client libs/client/watchstate libs/kvorumtest
	services/console services/etcd services/etcd/hub services/hosted services/natskv services/node services/node/statefulset
	services/node/wire services/watch tools/kvorum/cli tools/kvorum/dev tools/torture/diskerror tools/torture/powerfs
`)

func checkPublic(t *tree, report func(string, string, ...any)) {
	reported := map[string]bool{}
	t.goFiles(func(f file) {
		dir := path.Dir(f.path)
		importable := !f.test && f.syntax.Name.Name != "main" && !slices.Contains(strings.Split(dir, "/"), "internal")
		if importable && !withinAny(dir, []string{"tests", "libs/shared"}) && !slices.Contains(publicPackages, dir) && !reported[dir] {
			reported[dir] = true
			report(dir, "a new public package: move it below internal")
		}
	})
}
