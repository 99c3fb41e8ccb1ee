package features

import (
	"maps"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestCompare(t *testing.T) {
	whole := Contents{}
	for _, kind := range kinds {
		whole[item{kind, "b"}] = &kvpb.KeyValue{Note: "note"}
	}
	whole[item{"key", "/b/owned"}] = &kvpb.KeyValue{BucketOwned: true}
	must.OK(t, Compare(whole, whole))
	fails := func(cluster, restored Contents, want string) {
		t.Helper()
		if err := Compare(cluster, restored); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	for _, kind := range kinds {
		changed, lacking := maps.Clone(whole), maps.Clone(whole)
		changed[item{kind, "b"}] = &kvpb.KeyValue{Note: "another"}
		maps.DeleteFunc(lacking, func(i item, _ proto.Message) bool { return i.kind == kind })
		fails(whole, changed, kind+` "b" differs`)
		fails(whole, lacking, kind+` "b" differs`)
		fails(lacking, whole, kind+` "b" differs`)
		fails(lacking, lacking, "has no "+kind)
	}
	whole[item{"key", "/gone/owned"}] = &kvpb.KeyValue{BucketOwned: true}
	fails(whole, whole, `"/gone/owned" has outlived`)
}
