package kubernetes

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestIncompleteRolloutsAreNoticed(t *testing.T) {
	const ready = `{"metadata": {"name": "a"}, "spec": {"containers": [{"image": "new"}]}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}`
	for name, c := range map[string]struct {
		pods     string
		complete bool
	}{
		"complete":      {ready, true},
		"too few":       {"", false},
		"too many":      {ready + "," + ready, false},
		"the old image": {strings.Replace(ready, "new", "old", 1), false},
		"not ready":     {strings.Replace(ready, "True", "False", 1), false},
		"terminating":   {strings.Replace(ready, `"name"`, `"deletionTimestamp"`, 1), false},
	} {
		var pods []pod
		must.OK(t, json.Unmarshal([]byte("["+c.pods+"]"), &pods))
		if err := checkPods(pods, 1, "new"); (err == nil) != c.complete {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWrongOutputPathsFailFirst(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	must.OK(t, os.WriteFile(file, nil, 0o600))
	for _, flag := range []string{"--profiles", "--markdown"} {
		err := Run(t.Context(), []string{"--bin", t.TempDir(), flag, filepath.Join(file, "below")})
		if err == nil || !strings.HasPrefix(err.Error(), flag+": ") {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

func TestTable(t *testing.T) {
	node := usage{cpuSeconds: 2, anonymous: 10 * mebibyte}
	all := results{
		etcd:       {{writes: 1, processes: []usage{node, node, {cpuSeconds: 6, anonymous: 20 * mebibyte}}, leader: 2}},
		standalone: {{writes: 1, processes: []usage{node, node, node, {cpuSeconds: 1, anonymous: 50 * mebibyte}}}},
	}
	for _, want := range []string{
		"| CPU time of the store, s | 10.0 | 7.00 | 0.70 |\n",
		"| of that, the leader | 6.00 | 2.00 | 0.33 |\n",
		"| peak anonymous memory of a node, MiB | 20.0 | 10.0 | 0.50 |\n",
		"| peak anonymous memory of the gateway, MiB |  | 50.0 |  |\n",
	} {
		if table := all.table(); !strings.Contains(table, want) {
			t.Errorf("want %q in\n%s", want, table)
		}
	}
}
