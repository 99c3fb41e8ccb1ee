// Package etcd compares the gateway with etcd. The same cases run against a
// real etcd and against Kvorum's gateway, and every answer, code and text must
// be the same.
//
// A case is a script, or a function if a script is not enough. Each line of a
// script is a call, with the name of the RPC and its request in protobuf's text
// form, or one of the suite's own commands, listed in commands. @3 is the third
// revision after the start of the case. The start is @0, when the store is
// empty.
//
// Ids, terms, remaining times and sizes necessarily differ, and are not
// compared. If Kvorum deliberately answers differently, the case gives the
// reason and both answers. It fails if the difference disappears.
//
//	go test ./tests/etcd -run TestConformance/txn              # one group
//	go test ./tests/etcd -run TestConformance/txn -v -show     # and what etcd answers
//	go test ./tests/etcd -run TestConformance/random -seed 7   # a random case again
//	go test ./tests/etcd -twin                                 # etcd against etcd: flaws of the suite
package etcd

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

var (
	twin   = flag.Bool("twin", false, "compare two etcds")
	inside = flag.Bool("inside", false, "compare with a gateway in the process of a node")
	show   = flag.Bool("show", false, "with -v: print what etcd answers")
	random = flag.Int("random", 40, "how many random cases to run")
	seed   = flag.Uint64("seed", 0, "run this random case only")
)

// Programs of etcd, built from the module that names their version.
var etcdPath, etcdctlPath, etcdutlPath string

func TestMain(m *testing.M) {
	flag.Parse()
	err := flag.Set("test.parallel", "32") // those that are parallel wait, they do not work
	if err != nil {
		panic(err)
	}
	if etcdPath, err = harness.EtcdProgram("etcd"); err == nil {
		etcdctlPath, err = harness.EtcdProgram("etcdctl")
	}
	if err == nil {
		etcdutlPath, err = harness.EtcdProgram("etcdutl")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	harness.Main(m)
}
