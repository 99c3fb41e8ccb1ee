package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestBaselineReplacesOnlyKvorumsPrograms(t *testing.T) {
	got := withBaselines([]string{"stock", "etcd", "js-always"})
	if !slices.Equal(got, []string{"stock", "stock-baseline", "etcd", "js-always"}) {
		t.Errorf("systems: %v", got)
	}
	bin, err := options{bin: "/new", baseline: "/old"}.linkBaseline(t.TempDir())
	must.OK(t, err)
	for program, want := range map[string]string{"kvorum-node": "/old/kvorum-node", "kvorum-console": "/new/kvorum-console", "nats-server": "/new/nats-server"} {
		target, err := os.Readlink(filepath.Join(bin, program))
		if err != nil || target != want {
			t.Errorf("%s links to %q (%v), want %q", program, target, err, want)
		}
	}
}
