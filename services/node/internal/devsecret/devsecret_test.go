package devsecret

import (
	"testing"

	"github.com/kvorum/kvorum/libs/svc"
)

func TestNoFallbackToThePublicSecret(t *testing.T) {
	shipped, err := svc.ReadSecret("../../../../deploy/cluster.secret")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for i, start := range []struct {
		secret  string
		refused bool
	}{{shipped, false}, {shipped, false}, {"private", false}, {shipped, true}, {"rotated", false}, {shipped, true}} {
		if err := Check(dir, start.secret); (err != nil) != start.refused {
			t.Errorf("start %d with %q: %v", i, start.secret, err)
		}
		if err := Record(dir, start.secret); err != nil {
			t.Fatal(err)
		}
	}
}
