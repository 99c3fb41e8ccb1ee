package main

import (
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestReferencesAreCurrent(t *testing.T) {
	for name, want := range references() {
		got := must.ReadFile(t, filepath.Join("../../docs/reference", name))
		if string(got) != want {
			t.Errorf("docs/reference/%s is stale: run make docs", name)
		}
	}
}
