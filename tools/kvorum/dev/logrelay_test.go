package dev

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestLogRelay(t *testing.T) {
	const (
		info    = "time=0 level=INFO msg=\"level=ERROR\"\n" + `{"time":"0","level":"DEBUG"}` + "\n"
		warning = "time=0 level=WARN msg=slow\n"
	)
	r := logRelay{Name: "a", Path: filepath.Join(t.TempDir(), "log")}
	for _, step := range []struct{ file, want string }{
		{info, ""},
		{info + warning + "pan", "a: " + warning},
		{info + warning + "pan", ""},
		{info + warning + "panic\n", "a: panic\n"},
		{warning, "a: " + warning},
	} {
		must.WriteFile(t, r.Path, step.file)
		var got strings.Builder
		if r.Copy(&got, slog.LevelWarn); got.String() != step.want {
			t.Errorf("with the file %q: got %q, want %q", step.file, &got, step.want)
		}
	}
}
