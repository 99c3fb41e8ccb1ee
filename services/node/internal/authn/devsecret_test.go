package authn

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestNoFallbackToThePublicSecret(t *testing.T) {
	shipped, err := svc.ReadSecret("../../../../deploy/cluster.secret")
	must.OK(t, err)
	dir := t.TempDir()
	for i, start := range []struct {
		secret  string
		refused bool
	}{{shipped, false}, {shipped, false}, {"private", false}, {shipped, true}, {"rotated", false}, {shipped, true}} {
		if err := CheckSecret(dir, start.secret); (err != nil) != start.refused {
			t.Errorf("start %d with %q: %v", i, start.secret, err)
		}
		must.OK(t, RecordSecret(dir, start.secret))
	}
}

func TestRotationAwayFromThePublicSecret(t *testing.T) {
	const shipped = "development-only-secret"
	dir := t.TempDir()
	for _, secrets := range [][]string{{shipped, "new"}, {"new", shipped}, {"new", shipped}, {"new", ""}} {
		if err := errors.Join(CheckSecret(dir, secrets...), RecordSecret(dir, secrets...)); err != nil {
			t.Fatalf("%q: %v", secrets, err)
		}
	}
	if CheckSecret(dir, "new", shipped) == nil {
		t.Error("the public secret is accepted again")
	}
}
