package wire

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The key is valid for package nkeys.
func TestPostQuantumNkeyIsRefused(t *testing.T) {
	key := strings.TrimSpace(string(must.ReadFile(t, "testdata/ml-dsa-44.pub")))
	err := checkNewLogin(&kvpb.Login{Name: "app", Nkeys: []string{key}})
	if api.KindOf(err) != api.KindBadRequest || !strings.Contains(err.Error(), "only Ed25519") {
		t.Fatalf("%v, want a refusal that names the supported algorithm", err)
	}
}
