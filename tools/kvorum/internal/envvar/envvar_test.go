package envvar

import (
	"slices"
	"strings"
	"testing"
)

func TestBuild(t *testing.T) {
	values := map[string][]byte{"db/host": []byte("$(x) y"), "log-level": nil, "path": []byte("/x"), "ld/preload": []byte("x.so"), "home": []byte("/h")}
	env, skipped, err := Build("/app/", values, []string{"HOME"})
	if err != nil || !slices.Equal(env, []string{"DB_HOST=$(x) y", "HOME=/h", "LOG_LEVEL="}) || !slices.Equal(skipped, []string{"LD_PRELOAD", "PATH"}) {
		t.Errorf("%q, skipped %q, %v", env, skipped, err)
	}
	if got := Merge([]string{"HOME=/root", "PATH=/bin"}, env[1:2]); !slices.Equal(got, []string{"PATH=/bin", "HOME=/h"}) {
		t.Errorf("merged: %q", got)
	}
	for want, values := range map[string]map[string][]byte{
		`"/app/a-b" and "/app/a/b" both map to the variable A_B`: {"a/b": nil, "a-b": nil},
		`"/app/1" cannot be a variable`:                          {"1": nil},
		`"/app/" cannot be a variable`:                           {"": nil},
		`"/app/a" has a NUL byte`:                                {"a": {0}},
		`"/app/a" is too long`:                                   {"a": []byte(strings.Repeat("x", maxBytes))},
	} {
		if _, _, err := Build("/app/", values, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
