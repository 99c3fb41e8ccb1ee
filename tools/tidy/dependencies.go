package main

import (
	"path"
	"slices"
	"strings"
)

// confined has all that a folder may import, besides itself, the standard library, protobuf and the
// folders of contract. It lists what users link into their programs, and what the simulator runs.
var confined = map[string][]string{
	"libs/api":               nil,
	"libs/client":            {natsClient, "github.com/nats-io/nuid"},
	"libs/shared":            nil,
	"internal/protocol":      {natsClient},
	"internal/core":          {raft, "github.com/tidwall/btree", "github.com/cespare/xxhash/v2"},
	"internal/testkit/sim":   {"internal/core", "internal/testkit/check", "libs/client/watchstate", "internal/feed/feedstate", raft},
	"internal/testkit/check": {"github.com/anishathalye/porcupine"},
}

var (
	contract = []string{"libs/api", "libs/shared", "internal/protocol"}
	// deterministic folders do not reach a clock or a connection through the contract either.
	deterministic = []string{"libs/api", "internal/core", "internal/testkit/sim", "internal/testkit/check"}
	// serverLibraries are not for clients, which use the public protocol like any user's program.
	serverLibraries = []string{"internal/core", "internal/natsbus", "internal/badgerstore"}
	clients         = []string{"services/etcd", "services/console", "tools/kvorum", "internal/feed", "internal/admin", "internal/svc"}
)

func checkDependencies(t *tree, report func(string, string, ...any)) {
	waiting := []string{"libs/shared/failpoint", "libs/shared/fair", "libs/shared/wait", natsClient}
	impure := t.importersOf(waiting...)
	t.productImports(func(f file, p string) {
		owner := ownerOf(f.path)
		allowed, isConfined := confined[owner]
		switch {
		case owner == "tools/kvorum" && p == "internal/core/mvcc": // it reads backups without a cluster
		case slices.Contains(clients, owner) && strings.Contains(f.path, "/internal/testkit/"): // only tests link it
		case isConfined && !withinAny(p, slices.Concat(allowed, contract, []string{owner, protobuf})),
			slices.Contains(deterministic, owner) && withinAny(p, contract) && (impure[p] || withinAny(p, waiting)),
			// A checker that shared code with the product would share its bugs.
			owner == "internal/testkit/check" && withinAny(p, []string{"internal", "libs/shared"}) && !within(p, owner),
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
