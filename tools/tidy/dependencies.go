package main

import (
	"path"
	"slices"
	"strings"
)

// confined has all that a folder may import, besides itself, the standard library, protobuf and the
// folders of contract. It lists what users link into their programs, and what the simulator runs.
var confined = map[string][]string{
	"libs/api":          nil,
	"libs/client":       {"internal/flow", natsClient, "github.com/nats-io/nuid"},
	"internal/flow":     nil,
	"internal/keys":     nil,
	"internal/protocol": {"internal/flow", natsClient},
	"libs/core":         {"internal/core", raft, "github.com/tidwall/btree", "github.com/cespare/xxhash/v2"},
	"internal/core":     {"libs/core", "github.com/cespare/xxhash/v2"},
	"libs/sim":          {"internal/core", "libs/core", "libs/check", "libs/client/watchstate", "libs/feed/feedstate", raft},
	"libs/check":        {"github.com/anishathalye/porcupine"},
}

var (
	contract = []string{"libs/api", "internal/keys", "internal/protocol"}
	// deterministic folders do not reach a clock or a connection through the contract either.
	deterministic = []string{"libs/api", "libs/core", "internal/core", "libs/sim", "libs/check"}
	// serverLibraries are not for clients, which use the public protocol like any user's program.
	serverLibraries = []string{"libs/core", "internal/core", "libs/natsbus", "libs/badgerstore"}
	clients         = []string{"services/etcd", "services/console", "tools/kvorum", "libs/feed", "internal/programs"}
)

func checkDependencies(t *tree, report func(string, string, ...any)) {
	impure := t.importersOf("internal/flow", natsClient)
	t.productImports(func(f file, p string) {
		owner := ownerOf(f.path)
		allowed, isConfined := confined[owner]
		switch {
		case owner == "tools/kvorum" && p == "libs/core/mvcc": // it reads backups without a cluster
		case slices.Contains(clients, owner) && strings.Contains(f.path, "/internal/testkit/"): // only tests link it
		case isConfined && !withinAny(p, slices.Concat(allowed, contract, []string{owner, protobuf})),
			slices.Contains(deterministic, owner) && withinAny(p, contract) && impure[p],
			// A checker that shared code with the product would share its bugs.
			owner == "libs/check" && within(p, "internal"),
			slices.Contains(clients, owner) && withinAny(p, serverLibraries):
			report(f.path, "%s must not import %s", owner, p)
		}
	})
}

// productImports visits the imports of all files but tests, without those of the standard library.
// Packages of this repository are given by their folders.
func (t *tree) productImports(visit func(f file, imported string)) {
	t.goFiles(func(f file) {
		for _, p := range f.imports() {
			if !f.test && strings.Contains(p, ".") {
				visit(f, strings.TrimPrefix(p, module+"/"))
			}
		}
	})
}

// importersOf returns the packages that directly import something within dirs.
func (t *tree) importersOf(dirs ...string) map[string]bool {
	found := map[string]bool{}
	t.productImports(func(f file, p string) {
		if withinAny(p, dirs) {
			found[path.Dir(f.path)] = true
		}
	})
	return found
}
