package processcmd

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

var appSpan = keyset.Span{Key: "/app/", Prefix: true}

// A version reaches the target exactly if it has the target's keys, whatever was put and deleted in between.
func TestReachedByIsExact(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 0))
	for range 500 {
		history := []map[int]int64{{}, {}} // the mod revisions of the keys, by revision
		for revision := int64(2); revision < 12; revision++ {
			keys := maps.Clone(history[revision-1])
			if key := random.IntN(4); random.IntN(2) == 0 {
				delete(keys, key)
			} else if key > 0 { // the key 0 is outside the span
				keys[key] = revision
			}
			history = append(history, keys)
		}
		now := history[len(history)-1]
		summary := spanSummary{count: int64(len(now))}
		for _, modified := range now {
			summary.lastModified = max(summary.lastModified, modified)
		}
		goal := target{revision: int64(len(history) - 1), spans: map[keyset.Span]spanSummary{appSpan: summary}}
		for revision := 1; revision < len(history); revision++ {
			v := version{Revision: number(revision), Count: number(len(history[revision]))}
			must.Equal(t, goal.reachedBy(v, []keyset.Span{appSpan}), maps.Equal(history[revision], now))
		}
	}
}

// testRollout has the target revision 50, with two keys below /app/ that were last changed at revision 40.
func testRollout(expect int) *rollout {
	r := newRollout(target{clusterUID: "u", revision: 50}, expect)
	r.target.spans[appSpan] = spanSummary{count: 2, lastModified: 40}
	return r
}

// receive gives r a report with the given fields, or for "" its deletion.
func (r *rollout) receive(name, fields string) {
	kv := client.KeyValue{Key: "/rollout/" + name, Value: []byte(`{"prefixes":["/app/"],` + fields + "}"), ModRevision: 100}
	r.apply(reportEventOf("/rollout/", client.Event{KV: kv, Delete: fields == ""}))
}

func TestStateOfAServer(t *testing.T) {
	const failed = `"revision":30,"count":2,"failed":{"count":2,"step":"--check","exit_code":1,"revision":`
	for fields, want := range map[string]string{
		`"revision":40,"count":2,"cluster_uid":"u"`:       "applied revision 40",
		`"revision":"60","count":"9","later":true`:        "applied revision 60",
		`"revision":40,"count":2,"applying":true`:         "waiting revision 40, and applies a later one",
		`"revision":60,"count":2,"applying":true`:         "applied revision 60",
		`"revision":39,"count":2`:                         "waiting revision 39",
		`"revision":45,"count":3`:                         "waiting revision 45",
		`"revision":60,"count":2,"cluster_uid":"v"`:       "waiting revision 60 of another store",
		`"revision":100,"count":2`:                        "waiting no revision yet",
		`"revision":0,"count":2`:                          "waiting no revision yet",
		failed + "40}":                                    "failed revision 40: --check: exit code 1; still runs revision 30",
		failed + "35}":                                    "waiting revision 35: --check: exit code 1; still runs revision 30",
		`"failed":{"revision":60,"step":"a\tb\n"}`:        `failed revision 60: "a\tb\n"`,
		`"revision":-1`:                                   "invalid the value is not a report",
		`"prefixes":[]`:                                   "invalid the value is not a report",
		`"keys":["` + strings.Repeat("k", 1<<14) + `"]`:   "invalid the value is not a report: it has more than 16.0 KiB",
		`"revision":60,"count":2,"keys":["/rollout/web"]`: "invalid the report is among the keys",
	} {
		r := testRollout(0)
		r.receive("web", fields)
		if got := r.servers["web"].State + " " + r.servers["web"].Detail; !strings.HasPrefix(got, want) {
			t.Errorf("%.80s: got %q, want %q", fields, got, want)
		}
		must.Equal(t, r.complete(), strings.HasPrefix(want, stateApplied))
	}
}

func TestWhenARolloutIsComplete(t *testing.T) {
	const current, behind, gone = `"revision":40,"count":2`, `"revision":30,"count":2`, ""
	for i, c := range []struct {
		expect  int
		reports []string // names and fields
		want    bool
	}{
		{0, nil, false},
		{0, []string{"a", current, "b", behind}, false},
		{0, []string{"a", current, "b", behind, "b", current}, true},
		{1, []string{"a", current, "b", behind}, false},
		{3, []string{"a", current, "b", current}, false},
		{0, []string{"a", current, "b", behind, "b", gone}, false},
		{0, []string{"a", current, "b", behind, "b", gone, "b", current}, true},
		{1, []string{"a", current, "b", behind, "b", gone}, true},
		{0, []string{"a", current, "b", current, "b", gone}, true},
		{2, []string{"a", current, "b", current, "b", gone}, false},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			r := testRollout(c.expect)
			for j := 0; j < len(c.reports); j += 2 {
				r.receive(c.reports[j], c.reports[j+1])
			}
			must.Equal(t, r.complete(), c.want)
		})
	}
}

func FuzzReport(f *testing.F) {
	f.Add([]byte(`{"prefixes":["/app/"],"keys":["/k"],"revision":"3","count":1,"failed":{"revision":60,"step":"x"}}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		r := testRollout(0)
		r.apply(reportEventOf("/rollout/", client.Event{KV: client.KeyValue{Key: "/rollout/a", Value: value, ModRevision: 100}}))
		must.Equal(t, strings.ContainsAny(r.servers["a"].Detail, "\t\n"), false)
	})
}
