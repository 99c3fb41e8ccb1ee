package main

import (
	"go/ast"
	"slices"
	"strings"
)

// module is the path of the product's module.
const module = "github.com/kvorum/kvorum"

const (
	raft       = "go.etcd.io/raft/v3"
	badger     = "github.com/dgraph-io/badger/v4"
	natsServer = "github.com/nats-io/nats-server/v2"
	natsClient = "github.com/nats-io/nats.go"
	protobuf   = "google.golang.org/protobuf"
)

// layer groups the rows of the table in ARCHITECTURE.md. A package imports from its own layer and from lower ones.
type layer int

const (
	noLayer layer = iota
	foundation
	libraries
	programs
	hosts // several programs in one process
	development
)

// layers has the folders of each layer. The longest folder that contains a package counts.
var layers = map[layer][]string{
	foundation: {"libs/api", "libs/shared", "internal/input", "internal/protocol", "internal/system"},
	libraries: {"libs/client", "internal/admin", "internal/backups", "internal/badgerstore", "internal/certs", "internal/core",
		"internal/feed", "internal/natsbus", "internal/svc"},
	programs:    {"services", "tools/kvorum"},
	hosts:       {"services/hosted", "libs/kvorumtest", "services/node/cmd"},
	development: {"examples", "tests", "tools"}, // and every testkit
}

// libraryImports has the folders that each library in internal may import, besides libs/api and libs/shared.
var libraryImports = map[string][]string{
	"internal/core":        {"internal/protocol"},
	"internal/badgerstore": {"internal/core", "internal/system"},
	"internal/natsbus":     {"internal/core", "internal/protocol", "internal/system"},
	"internal/certs":       {"internal/input", "internal/system"},
	"internal/backups":     {"internal/core", "internal/input", "internal/protocol", "internal/system"},
	"internal/feed":        {"libs/client", "internal/protocol"},
	"internal/svc":         {"libs/client", "internal/certs", "internal/input", "internal/protocol", "internal/system"},
	"internal/admin":       {"libs/client", "internal/input", "internal/protocol", "internal/svc"},
}

func layerOf(p string) (found layer) {
	if strings.Contains("/"+p+"/", "/internal/testkit/") {
		return development
	}
	longest := 0
	for l, dirs := range layers {
		for _, dir := range dirs {
			if within(p, dir) && len(dir) > longest {
				found, longest = l, len(dir)
			}
		}
	}
	return found
}

// ownerOf returns the program, library or folder of internal that contains p: its first two elements, or three in the testkit.
func ownerOf(p string) string {
	parts := strings.Split(p, "/")
	if within(p, "internal/testkit") {
		return strings.Join(parts[:min(3, len(parts))], "/")
	}
	return strings.Join(parts[:min(2, len(parts))], "/")
}

// commands has what the commands of kvorum share, and a package for each group of them.
const commands = "tools/kvorum/internal/subcommand"

// checkLayers exempts test files: they may build what they test from anything.
func checkLayers(t *tree, report func(string, string, ...any)) {
	t.goFiles(func(f file) {
		if f.test {
			return
		}
		own := layerOf(f.path)
		if own == noLayer {
			report(f.path, "its folder is in no layer: see \"Where code goes\" in ARCHITECTURE.md")
			return
		}
		owner := ownerOf(f.path)
		allowed := libraryImports[owner]
		for _, p := range f.imports() {
			switch dir, ours := strings.CutPrefix(p, module+"/"); {
			case !ours:
			case within(f.path, "libs") && own != hosts && !within(dir, "libs"):
				report(f.path, "%s must not import %s, which is outside libs", owner, dir)
			case layerOf(dir) > own:
				report(f.path, "%s must not import %s, which is in a higher layer", owner, dir)
			case own == libraries && allowed != nil && !withinAny(dir, append([]string{owner, "libs/api", "libs/shared"}, allowed...)):
				report(f.path, "imports %s, but %s may import only %s", dir, owner, strings.Join(allowed, ", "))
			case own == programs && layerOf(dir) == programs && ownerOf(dir) != owner:
				report(f.path, "%s must not import %s, which is part of another program", owner, dir)
			case within(f.path, commands) && strings.HasPrefix(dir, commands+"/"):
				report(f.path, "commands must not import each other: move what they share to %s", commands)
			}
		}
	})
}

// checkHomes holds for tests as well.
func checkHomes(t *tree, report func(string, string, ...any)) {
	t.goFiles(func(f file) {
		for _, p := range f.imports() {
			switch {
			case within(p, module+"/tools") && !within(f.path, "tools"):
				report(f.path, "imports %s", p)
			case within(p, badger) && !within(f.path, "internal/badgerstore"):
				report(f.path, "imports Badger outside internal/badgerstore")
			case within(p, natsServer) && !withinAny(f.path, []string{"internal/natsbus", "tests/hub/hubtest", "internal/testkit/must/natstest"}) && !f.test:
				report(f.path, "imports nats-server outside internal/natsbus")
			case within(p, "go.etcd.io") && !within(p, raft) && !withinAny(f.path, []string{"services/etcd", "internal/backups/etcddb", "libs/kvorumtest", "tests/etcd", "tests/kubernetes/storage", "tests/limits", "tests/purge", "tests/smoke", "tests/tokens", "tests/hub/clients", "tools/bench", "internal/testkit/probe", "tools/torture"}):
				report(f.path, "imports %s: etcd's API stays in its gateway, in internal/backups/etcddb, and in what tests and measures those", p)
			}
		}
	})
}

// ioPackages are what the core does without: each would let the world in.
var ioPackages = []string{"os", "net", "syscall", "log", "crypto/rand", "math/rand", "runtime", "testing/synctest", "plugin", "embed"}

// pure lists, for packages that are half deterministic, the names that the core
// may use: durations without a clock, generators with a given seed.
var pure = map[string][]string{
	"time":         {"Duration", "Nanosecond", "Microsecond", "Millisecond", "Second", "Minute", "Hour"},
	"math/rand/v2": {"Rand", "New", "Source", "PCG", "NewPCG", "ChaCha8", "NewChaCha8"},
}

func checkCore(t *tree, report func(string, string, ...any)) {
	t.goFiles(func(f file) {
		if !withinAny(f.path, []string{"internal/core"}) || f.test || f.generated {
			return
		}
		imports := f.imports()
		for _, p := range imports {
			if withinAny(p, ioPackages) && p != "math/rand/v2" {
				report(f.path, "the core must not import %s", p)
			}
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			if _, ok := n.(*ast.GoStmt); ok {
				report(f.path, "the core must not start goroutines")
			}
			selector, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if id, ok := selector.X.(*ast.Ident); ok {
				if p := imports[id.Name]; pure[p] != nil && !slices.Contains(pure[p], selector.Sel.Name) {
					report(f.path, "the core must not use %s.%s", id.Name, selector.Sel.Name)
				}
			}
			return true
		})
	})
}
