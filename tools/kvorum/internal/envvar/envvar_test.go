package envvar

import (
	"fmt"
	"os/exec"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

func setOf(base, app map[string][]byte) keyset.Set {
	var kvs []client.KeyValue
	for prefix, values := range map[string]map[string][]byte{"/base/": base, "/app/": app} {
		for key, value := range values {
			kvs = append(kvs, client.KeyValue{Key: prefix + key, Value: value})
		}
	}
	return keyset.New(1, kvs)
}

func TestBuild(t *testing.T) {
	var logged string
	e := &Environment{Allowed: []string{"HOME"}, Prefixes: []string{"/base/", "/app/"}, Logf: func(format string, args ...any) { logged = fmt.Sprintf(format, args...) }}
	base := map[string][]byte{"db-host": []byte("base"), "port": []byte("1")}
	env, err := e.Of(setOf(base, map[string][]byte{"db/host": []byte("$(x) y"), "log-level": nil, "path": []byte("/x"), "ld/preload": []byte("x.so"), "home": []byte("/h")}))
	if err != nil || !slices.Equal(env, []string{"DB_HOST=$(x) y", "HOME=/h", "LOG_LEVEL=", "PORT=1"}) || !strings.Contains(logged, " LD_PRELOAD, PATH:") {
		t.Errorf("%q, logged %q, %v", env, logged, err)
	}
	if got := Merge([]string{"HOME=/root", "PATH=/bin"}, env[1:2]); !slices.Equal(got, []string{"PATH=/bin", "HOME=/h"}) {
		t.Errorf("merged: %q", got)
	}
	for want, values := range map[string]map[string][]byte{
		`"/app/a-b" and "/app/a/b" both map to the variable A_B`: {"a/b": nil, "a-b": nil},
		`--keep-case tells them apart`:                           {"a": nil, "A": nil},
		`"/app/1" cannot be a variable`:                          {"1": nil},
		`"/app/" cannot be a variable`:                           {"": nil},
		`"/app/a" has a NUL byte`:                                {"a": {0}},
		`"/app/a" is too long`:                                   {"a": []byte(strings.Repeat("x", maxBytes))},
		`no variables below "/app/"`:                             {"path": nil},
	} {
		if _, err := e.Of(setOf(base, values)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	e.KeepCase = true
	env, err = e.Of(setOf(base, map[string][]byte{"http_proxy": []byte("a"), "HTTP_PROXY": []byte("b"), "Path": nil, "ld_preload": nil}))
	if err != nil || !slices.Equal(env, []string{"HTTP_PROXY=b", "db_host=base", "http_proxy=a", "port=1"}) {
		t.Errorf("with their case: %q, %v", env, err)
	}
}

func TestLargestEnvironmentCanBePassed(t *testing.T) {
	for _, size := range []int{1, 1000} { // short variables are mostly overhead
		var all []string
		for i := range maxLinuxBytes / (size + stringOverhead) {
			all = append(all, fmt.Sprintf("V%d=%s", i, strings.Repeat("x", size)))
		}
		cmd := exec.Command("true")
		fit := sort.Search(len(all), func(n int) bool { return checkSize(cmd.Args, all[:n+1]) != nil })
		cmd.Env = all[:fit]
		if fit == 0 || fit == len(all) {
			t.Fatalf("%d of %d variables fit", fit, len(all))
		}
		if err := cmd.Run(); err != nil {
			t.Errorf("%d variables of %d bytes: %v", fit, size, err)
		}
	}
}
