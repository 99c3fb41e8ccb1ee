package mvcc

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// Every command passes its check and has a handler, and a repetition of a client's command gets the
// original result.
func TestEveryCommandHasItsParts(t *testing.T) {
	f := newFixture(t)
	f.setUp(`1 x change { found { version: 1 members { id: 1 name: "n" } voters: 1 } }`)
	for version := 2; version <= roster.Version; version++ {
		f.setUp(fmt.Sprintf("1 x change { raise { version: %d changes: %d } }", version, version-1))
	}
	op := (&command.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("op")
	seen := map[protoreflect.Name]bool{"change": true} // it has raised the version
	for _, text := range []string{
		`put { key: "a" }`,
		`delete_range { key: "a" }`,
		`txn { success { put { key: "a" } } }`,
		`compact { revision: 2 }`,
		`lease_grant { id: 7 ttl_millis: 5000 }`,
		`lease_revoke { id: 7 }`,
		`expire { lease: 7 granted: 1 }`,
		`auth { changes { add_role { name: "r" } } }`,
		`retain { prefix: "a" versions: 2 }`,
		`purge { key: "a" }`,
		`sweep {}`,
		`tick { elapsed_millis: 1 }`,
		`bucket_set { name: "b" settings { history: 1 } }`,
		`bucket_write { key: "/b/x" }`,
		`bucket_purge { bucket: "b" }`,
		`bucket_delete { bucket: "b" }`,
		`quota_set { prefix: "q" max_keys: 1 }`,
		`quota_step {}`,
	} {
		c := parse(t, text, &command.Command{})
		name := c.ProtoReflect().WhichOneof(op).Name()
		seen[name] = true
		if !slices.Contains([]protoreflect.Name{"expire", "sweep", "tick", "quota_step"}, name) { // only nodes propose these
			c.MsgId, c.RequestHash = string(name), []byte("hash")
		}
		first := *f.applyTimed(proto.CloneOf(c))
		if first.Err != nil {
			t.Errorf("%s: %v", name, first.Err)
		} else if again := f.applyTimed(c); c.MsgId != "" && (!again.Duplicate || !proto.Equal(first.Response, again.Response)) {
			t.Errorf("%s: %v, then %+v", name, first.Response, again)
		}
	}
	for i := range op.Fields().Len() {
		if name := op.Fields().Get(i).Name(); !seen[name] {
			t.Errorf("this test has no example of the command %s", name)
		}
	}
}
