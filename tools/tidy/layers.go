package main

import (
	"go/ast"
	"slices"
	"strings"
)

// module is the path of the product's module.
const module = "github.com/kvorum/kvorum"

// layer says what the packages of a folder may import besides the standard
// library. Tests are free of it: they may build what they test from anything.
type layer struct {
	dir      string
	internal []string // folders of this repository
	external []string // modules of others
}

const (
	raft       = "go.etcd.io/raft/v3"
	badger     = "github.com/dgraph-io/badger/v4"
	natsServer = "github.com/nats-io/nats-server/v2"
	natsClient = "github.com/nats-io/nats.go"
	protobuf   = "google.golang.org/protobuf"
	pflag      = "github.com/spf13/pflag"
	unix       = "golang.org/x/sys"
	prometheus = "github.com/prometheus/client_golang"
	porcupine  = "github.com/anishathalye/porcupine"
	fuse       = "github.com/hanwen/go-fuse/v2"
)

// layers are the import directions: api → core → drivers and simulator, api →
// client → feed, all of those → services. The first layer that a file is in
// counts.
var layers = []layer{
	// These folders are below libs, which may import them. They import nothing of libs but the contract.
	{"internal/system", nil, nil},
	{"internal/keys", []string{"internal/keys"}, nil},
	{"internal/protocol", []string{"libs/api", "internal/protocol/natskv"}, []string{natsClient, protobuf}},
	{"internal/flow", []string{"libs/api", "internal/flow"}, nil},
	{"internal/input", nil, []string{pflag, "github.com/dustin/go-humanize", "github.com/pelletier/go-toml/v2", "go.yaml.in/yaml/v3"}},
	// These folders are above libs, as are internal/backups and internal/hosted.
	{"internal/programs", []string{"libs/api", "libs/client", "libs/monitor", "internal/protocol/timing"}, []string{natsClient, "github.com/nats-io/nkeys", pflag, protobuf}},
	{"internal/testkit/issuertest", []string{"internal/testkit"}, []string{"github.com/golang-jwt/jwt/v5", "github.com/go-jose/go-jose/v4"}},
	{"internal/testkit", []string{"internal/testkit", "libs/api", "libs/client"}, []string{natsClient, natsServer}},

	{"libs/api", []string{"libs/api", "internal/protocol/ops"}, []string{protobuf}},
	{"libs/client", []string{"libs/api", "libs/client", "internal/protocol/ops", "internal/protocol/retry", "internal/protocol/slots"}, []string{natsClient, "github.com/nats-io/nuid", protobuf}},
	{"libs/core", []string{"libs/api", "libs/core", "internal/protocol/timing"}, []string{raft, protobuf, "github.com/tidwall/btree", "github.com/cespare/xxhash/v2"}},
	{"libs/badgerstore/internal/testkit", []string{"libs/core", "libs/badgerstore", "tests/testseed"}, []string{badger, unix}},
	{"libs/badgerstore", []string{"libs/api", "libs/core", "libs/badgerstore", "internal/system/atomicfile"}, []string{badger, "github.com/dgraph-io/ristretto/v2", "github.com/google/flatbuffers/go", "github.com/tidwall/btree", raft, protobuf, unix}},
	{"libs/natsbus/internal/testkit", []string{"libs/certs", "internal/testkit"}, []string{natsServer}},
	{"libs/natsbus", []string{"libs/api", "libs/core", "libs/natsbus", "internal/system/descriptors", "internal/protocol/ops", "internal/system/tlslog", "internal/protocol/timing"}, []string{natsServer, natsClient, "github.com/nats-io/jwt/v2", "github.com/nats-io/nkeys", "github.com/nats-io/nuid", raft, protobuf, unix}},
	{"libs/check", []string{"libs/api", "libs/check"}, []string{porcupine, protobuf}},
	{"libs/sim", []string{"libs/api", "libs/core", "libs/client/watchstate", "libs/feed/feedstate", "libs/check", "libs/sim", "internal/protocol/timing"}, []string{raft, protobuf}},
	{"libs/feed", []string{"internal/protocol/largepage", "libs/api", "libs/client", "libs/feed", "internal/protocol/retry"}, []string{natsClient, protobuf}},
	{"libs/backup", []string{"libs/api", "libs/backup", "internal/system/archive", "internal/system/atomicfile"}, []string{protobuf}},
	{"libs/etcddb/live", []string{"libs/api", "libs/etcddb"}, []string{"go.etcd.io/etcd/api/v3", "go.etcd.io/etcd/client/v3", "go.uber.org/zap", protobuf, "google.golang.org/grpc"}},
	{"libs/etcddb", []string{"libs/api", "libs/etcddb", "internal/system/archive", "internal/system/atomicfile"}, []string{"go.etcd.io/bbolt", "go.etcd.io/etcd/api/v3", protobuf}},
	{"internal/backups/objstore/s3test", nil, nil},
	{"internal/backups/objstore/s3", []string{"internal/backups/objstore"}, []string{"github.com/aws/aws-sdk-go-v2", "github.com/aws/smithy-go"}},
	{"internal/backups/objstore", []string{"internal/system/atomicfile"}, nil},
	{"internal/backups/encryption", nil, []string{"filippo.io/age"}},
	{"internal/backups/segments", []string{"libs/api", "libs/backup", "internal/backups/encryption", "internal/backups/objstore"}, []string{protobuf}},
	{"internal/backups", []string{"libs/api", "libs/backup", "internal/backups"}, nil},
	{"libs/certs", []string{"libs/certs", "internal/system/atomicfile"}, []string{pflag}},
	{"libs/svc", []string{"libs/svc", "internal/system/freeport", "internal/system/hostmem"}, []string{pflag, unix, "github.com/coreos/go-systemd/v22/daemon"}},
	{"libs/monitor", []string{"libs/api", "libs/svc", "libs/monitor"}, []string{prometheus, pflag}},
	// Several services in one process: each keeps to its own layer.
	{"internal/hosted", []string{"services/node", "services/etcd", "services/natskv"}, nil},
	{"services/node/cmd", []string{"libs/svc", "services/node", "internal/hosted"}, nil},
	{"libs/kvorumtest", []string{"libs/api", "libs/client", "libs/core/fanout", "libs/core/roster", "libs/svc", "services/node", "services/watch", "internal/hosted"}, []string{natsClient, "golang.org/x/crypto/bcrypt"}},
	{"services/natskv", []string{"libs/api", "libs/core/auth", "libs/feed", "libs/monitor", "libs/natsbus", "internal/programs/etcdstatus", "internal/protocol/natskv", "internal/protocol/timing", "services/natskv"}, []string{natsClient, "github.com/nats-io/nuid", prometheus, protobuf}},
	{"services/node", []string{"libs", "internal/protocol/largepage", "internal/system/atomicfile", "internal/backups", "internal/backups/encryption", "internal/programs/etcdstatus", "internal/protocol/feedstream", "internal/protocol/ops", "services/node", "internal/protocol/timing"}, []string{natsClient, prometheus, raft, protobuf, pflag, unix, "golang.org/x/crypto/bcrypt", "github.com/nats-io/nkeys", "github.com/golang-jwt/jwt/v5", "github.com/go-jose/go-jose/v4", "go.yaml.in/yaml/v3"}},
	{"services/watch", []string{"libs", "internal/protocol/feedstream", "services/watch"}, []string{natsClient, protobuf, pflag, unix}},
	{"services/etcd", []string{"libs/api", "libs/backup", "libs/client", "libs/etcddb", "libs/feed", "libs/monitor", "libs/svc", "libs/certs", "internal/system/descriptors", "internal/programs/etcdstatus", "internal/system/hostmem", "internal/system/tlslog", "services/etcd", "internal/protocol/timing"}, []string{natsClient, prometheus, protobuf, pflag, unix, "go.etcd.io/etcd", "google.golang.org/grpc", "github.com/grpc-ecosystem/grpc-gateway/v2", "github.com/tidwall/btree"}},
	{"services/console", []string{"libs/api", "libs/client", "libs/svc", "libs/certs", "internal/programs/changeset", "internal/programs/sizes", "internal/programs/diagnosis", "internal/protocol/natskv", "internal/system/tlslog", "services/console"}, []string{natsClient}},
	{"tools/tidy", []string{"tools/tidy"}, nil},
	{"tools/apicheck", nil, []string{"golang.org/x/exp/apidiff", "golang.org/x/tools/go/packages"}},
	{"tools/testrun", nil, nil},
	{"tools/site", nil, nil},
	{"tools/sim", []string{"libs", "tools/sim"}, []string{pflag}},
	{"tools/internal", []string{"libs/client"}, []string{unix, "go.etcd.io/etcd/client/v3"}},
	{"tools/torture/internal/longlived", []string{"libs"}, []string{"go.etcd.io/etcd/api/v3", "go.etcd.io/etcd/client/v3", "go.uber.org/zap"}},
	{"tools/torture", []string{"internal/system/atomicfile", "internal/backups", "internal/testkit/pipeline", "libs", "tools/internal", "tools/torture"}, []string{fuse, "filippo.io/age", natsClient, protobuf, pflag, unix, "golang.org/x/crypto/bcrypt", "go.etcd.io/etcd/api/v3", "go.etcd.io/etcd/client/v3", "go.uber.org/zap", "google.golang.org/grpc"}},
	// What it compares with is its own module's to require.
	{"tools/bench", []string{"libs/api", "libs/certs", "libs/client", "libs/svc", "internal/system/freeport", "tools/bench/internal", "tools/internal", "tools/torture/powerfs"}, []string{natsClient, pflag, "github.com/HdrHistogram/hdrhistogram-go", "gonum.org/v1/plot", "go.etcd.io/etcd/api/v3", "go.etcd.io/etcd/client/pkg/v3/transport", "go.etcd.io/etcd/client/v3", "go.uber.org/zap", "google.golang.org/grpc", unix}},
	{"tools/man", []string{"libs/svc", "services", "tools/kvorum/cli", "tools/man"}, []string{pflag}},
	{"tools/dist", nil, []string{"github.com/goreleaser/nfpm/v2"}},
	{"tools/kvorum/internal/confd", []string{"libs/api", "libs/client", "tools/kvorum/internal"}, []string{"github.com/pelletier/go-toml/v2"}},
	{"tools/kvorum/internal/filesync", []string{"libs/client", "tools/kvorum/internal"}, []string{unix, "github.com/moby/sys/mountinfo"}},
	{"tools/kvorum/internal/natscontext", nil, []string{natsClient, "github.com/nats-io/jsm.go/natscontext"}},
	{"tools/kvorum/internal/follow", []string{"libs/api", "libs/backup", "libs/client", "libs/feed", "libs/monitor", "internal/backups"}, []string{natsClient, protobuf}},
	{"tools/kvorum", []string{"internal/backups", "internal/programs/sizes", "internal/protocol/slots", "internal/programs/changeset", "internal/programs/diagnosis", "internal/backups/encryption", "libs/api", "libs/backup", "libs/client", "libs/etcddb", "libs/feed", "libs/svc", "libs/certs", "internal/system/atomicfile", "internal/system/freeport", "internal/protocol/natskv", "tools/kvorum", "libs/core/mvcc", "internal/protocol/timing"}, []string{natsClient, "github.com/nats-io/nkeys", protobuf, pflag, unix, "go.yaml.in/yaml/v3", "golang.org/x/term", "github.com/aymanbagabas/go-udiff", "github.com/pelletier/go-toml/v2", "github.com/magiconair/properties", "github.com/tidwall/jsonc"}},
	{"tests/external/s3server", nil, []string{"github.com/johannesboyne/gofakes3"}},
	{"tests/hub/hubtest", []string{"tests/harness", "internal/testkit/must"}, []string{natsClient, natsServer + "/conf", "github.com/nats-io/jwt/v2", "github.com/nats-io/nkeys"}},
	{"tests", []string{"libs", "tests", "internal/testkit"}, []string{natsClient, protobuf}},
}

// inputPackages read what users type and save. Everything but the client and the core may import them.
var inputPackages = []string{"internal/input", "internal/programs/hubflags"}

// deterministic packages have no clock and no processes.
var deterministic = []string{"libs/api", "libs/core", "libs/sim", "libs/check"}

func checkLayers(t *tree, report func(string, string, ...any)) {
	t.goFiles(func(f file) {
		if f.test {
			return
		}
		i := slices.IndexFunc(layers, func(l layer) bool { return within(f.path, l.dir) })
		if i < 0 {
			report(f.path, "its folder is in no layer: add it to layers in tools/tidy")
			return
		}
		for _, p := range f.imports() {
			dir, ours := strings.CutPrefix(p, module+"/")
			switch {
			case ours && withinAny(dir, inputPackages) && !withinAny(f.path, []string{"libs/api", "libs/client", "libs/core"}):
			case ours && withinAny(dir, []string{"internal/flow", "internal/protocol/usage", "internal/system/process"}) && !withinAny(f.path, deterministic):
			case ours && withinAny(dir, []string{"internal/protocol/deleterun", "internal/protocol/elements", "internal/protocol/eventwindow", "internal/keys", "internal/protocol/leaseinfo", "internal/protocol/position"}) && !within(f.path, "libs/check"):
			case ours && !withinAny(dir, layers[i].internal):
				report(f.path, "%s must not import %s", layers[i].dir, dir)
			case !ours && strings.Contains(p, ".") && !withinAny(p, layers[i].external):
				report(f.path, "%s must not import %s", layers[i].dir, p)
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
			case within(p, badger) && !within(f.path, "libs/badgerstore"):
				report(f.path, "imports Badger outside libs/badgerstore")
			case within(p, natsServer) && !withinAny(f.path, []string{"libs/natsbus", "tests/hub/hubtest", "internal/testkit/must/natstest"}) && !f.test:
				report(f.path, "imports nats-server outside libs/natsbus")
			case within(p, "go.etcd.io") && !within(p, raft) && !withinAny(f.path, []string{"services/etcd", "libs/etcddb", "libs/kvorumtest", "tests/etcd", "tests/limits", "tests/purge", "tests/smoke", "tests/tokens", "tests/hub/clients", "tools/bench", "tools/internal/probe", "tools/torture"}):
				report(f.path, "imports %s: etcd's API stays in its gateway, in libs/etcddb, and in what tests and measures those", p)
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
		if !within(f.path, "libs/core") || f.test || f.generated {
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
