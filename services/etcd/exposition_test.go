package etcd

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Dashboards and alerts go by names, types and labels: none of those in the file may
// change or go away.
func TestMetricsKeepTheirNames(t *testing.T) {
	g := startGateway(t, newFakeNodes(t).url)
	must.OK(t, must.Err(g.client.Defragment(testContext(t), g.address)))
	got := samplesOf(metricsOf(t, g))
	want := must.ReadFile(t, "testdata/metrics")
	for line := range strings.Lines(string(want)) {
		line = strings.TrimSpace(line)
		if !got[line] {
			t.Errorf("no %s", line)
		}
	}
	if t.Failed() {
		t.Logf("there are:\n%s", strings.Join(slices.Sorted(maps.Keys(got)), "\n"))
	}
}

var labelName = regexp.MustCompile(`([a-z_]+)="[^"]*"`)

// samplesOf are the samples of a text in the form "name type label,label".
func samplesOf(text string) map[string]bool {
	all, kind := map[string]bool{}, ""
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			kind = strings.Fields(rest)[1]
		}
		if strings.HasPrefix(line, "#") {
			continue
		}
		name, labels, _ := strings.Cut(line[:strings.LastIndexByte(line, ' ')], "{")
		var names []string
		for _, m := range labelName.FindAllStringSubmatch(labels, -1) {
			names = append(names, m[1])
		}
		slices.Sort(names)
		all[strings.TrimSpace(name+" "+kind+" "+strings.Join(names, ","))] = true
	}
	return all
}
