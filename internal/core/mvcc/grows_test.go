package mvcc

import (
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/kvorum/kvorum/internal/core/command"
)

// A command that grows is refused at low space, so somebody must decide this for each.
func TestGrowthOfEveryCommand(t *testing.T) {
	op := (&command.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("op")
	p, decided := newFixture(t).Published(), map[string]bool{}
	for text, want := range map[string]bool{
		`put {}`: true, `txn { failure { put {} } }`: true, `lease_grant {}`: true, `retain { versions: 1 }`: true,
		`bucket_set {}`: true, `bucket_write {}`: true, `tick {}`: true,

		`delete_range {}`: false, `txn { success { delete_range {} } }`: false, `compact {}`: false, `lease_revoke {}`: false,
		`expire {}`: false, `change {}`: false, `auth {}`: false, `retain {}`: false, `purge {}`: false, `sweep {}`: false,
		`bucket_set { update: true }`: false, `bucket_purge {}`: false, `bucket_delete {}`: false,
		`quota_set { max_keys: 1 }`: false, `quota_step {}`: false,
	} {
		c := &command.Command{}
		if err := prototext.Unmarshal([]byte(text), c); err != nil {
			t.Fatal(err)
		}
		decided[string(c.ProtoReflect().WhichOneof(op).Name())] = true
		if p.AddsData(c) != want {
			t.Errorf("%s grows: %v", text, !want)
		}
	}
	for i := range op.Fields().Len() {
		if name := string(op.Fields().Get(i).Name()); !decided[name] {
			t.Errorf("does the command %s grow the store?", name)
		}
	}
}
