package main

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/markdown"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// sample is a report of two repeats in which ours does three times etcd's puts.
func sample() *report {
	r := &report{
		Date: time.Date(2026, 11, 23, 10, 0, 0, 0, time.UTC), Took: time.Minute, Command: "bench --rows x", Machine: "2 x CPU",
		Versions: []string{"etcd 3.7.3"}, Systems: drivers.Names,
		Rows:   []string{"limit-sync", "limit-request/1", "limit-fanout/1000", "put/1", "put/64", "watch-create/100000", "watch-max/1000", "failover-hang", "keys-1000000", "idle-nodes"},
		Failed: []string{"etcd range-100/64: too slow"},
	}
	add := func(row, system string, res result) {
		if res.Elapsed == 0 {
			res.Elapsed = time.Second
		}
		r.add(row, system, res)
	}
	for range 2 {
		add("limit-sync", limitSystem, result{Ops: 10, Latency: stats.Latency{P50: 0.2}})
		add("limit-request/1", limitSystem, result{Ops: 10, Latency: stats.Latency{P50: 0.2}})
		add("limit-fanout/1000", limitSystem, result{Ops: 1000})
		add("put/1", "kvorum", result{Ops: 10, Latency: stats.Latency{P50: 0.9}})
		add("put/1", "etcd", result{Ops: 10, Latency: stats.Latency{P50: 2}})
		add("put/64", "kvorum", result{Ops: 30_000, Usage: procs.Usage{CPUSeconds: 3}})
		add("put/64", "etcd", result{Ops: 10_000, Usage: procs.Usage{CPUSeconds: 2}, Errors: 1, ErrorTexts: map[string]int64{"no leader": 1}})
		add("watch-max/1000", "kvorum", result{Ops: 790, Watch: &watched{Puts: 1, Late: 3}})
		add("failover-hang", "kvorum", result{Ops: 1, Failover: &failedOver{Gap: 1500, ClientGap: 9000, Call: 10_000, Stuck: 5}})
		add("keys-1000000", "kvorum", result{Ops: 1_000_000, Usage: procs.Usage{NodeAnonymous: 90e6}, Load: &loaded{Restarts: []float64{3, 1, 2}, DiskBytes: 3e6, Nodes: map[string]memory{"node-1": {1, 2}}}})
		add("idle-nodes", "kvorum", result{Usage: procs.Usage{CPUSeconds: 0.005}})
	}
	add("watch-create/100000", "kvorum", result{Ops: 100_000, Watch: &watched{Lost: 7}})
	return r
}

func TestGoals(t *testing.T) {
	got := map[string][]string{}
	for _, line := range goalGrid(sample())[1:] {
		got[line[0]+" | "+line[3]] = append(line[1:3:3], line[4:6]...)
	}
	for goal, want := range map[string][]string{
		"put, 1 client: p50 | x etcd":                              {"<= 0.50", "0.45", "yes", "111%"},
		"put, 1 client: p50 | x (disk sync + bus round trip)":      {"<= 2.50", "2.25", "yes", "111%"},
		"put, 64 clients | x etcd":                                 {">= 3.00", "3.00", "yes", "100%"},
		"put, 64 clients: CPU/10k | x etcd":                        {"<= 0.33", "0.50", "no", "67%"},
		"put, 64 clients | x JetStream unsynced":                   {">= 1.00", "not measured", "", ""},
		"watch, 1000 watchers | x bare NATS fan-out":               {">= 0.80", "0.79", "no", "99%"},
		"watch, 100,000 watchers: not reached by a put | watchers": {"<= 0", "7.00", "no", "0%"},
		"watch: deliveries lost | events":                          {"<= 0", "7.00", "no", "0%"},
		"watch: deliveries repeated | events":                      {"<= 0", "0", "yes", "100%"},
		"hung leader: longest gap | ms":                            {"<= 1600", "1500", "yes", "107%"},
		"hung leader: clients stuck | clients":                     {"<= 0", "5.00", "no", "0%"},
		"keys-1000000: anonymous memory of a node | MB":            {"<= 100", "90.0", "yes", "111%"},
		"keys-1000000: cold restart of all three | s":              {"<= 1.00", "2.00", "no", "50%"},
		"idle: three nodes | % of a core":                          {"<= 1.00", "0.50", "yes", "200%"},
	} {
		if !reflect.DeepEqual(got[goal], want) {
			t.Errorf("%s: %q, not %q", goal, got[goal], want)
		}
	}
}

// A run has the goals of its own systems.
func TestGatewayGoals(t *testing.T) {
	r := &report{Systems: []string{"gateway-inside", "etcd"}}
	for row, ops := range map[string]int64{"put/64": 18, "get/64": 12} {
		r.add(row, "gateway-inside", result{Ops: ops, Elapsed: time.Second})
		r.add(row, "etcd", result{Ops: 10, Elapsed: time.Second})
	}
	want := [][]string{
		{"etcd's API: put, 64 clients", ">= 1.50", "1.80", "x etcd", "yes", "120%"},
		{"etcd's API: linearizable get, 64 clients", ">= 1.50", "1.20", "x etcd", "no", "80%"},
	}
	if !reflect.DeepEqual(measuredGoals(r)[1:], want) || slices.ContainsFunc(goalGrid(r), func(line []string) bool { return strings.HasPrefix(line[0], "put, ") }) {
		t.Errorf("%q", goalGrid(r))
	}
}

func TestKeyValueGoals(t *testing.T) {
	r := &report{Systems: []string{"nats-kv", "js-always"}}
	r.add("get/64", "nats-kv", result{Ops: 9, Elapsed: time.Second})
	r.add("get-serializable/64", "js-always", result{Ops: 10, Elapsed: time.Second})
	r.add("watch-max/1000", "nats-kv", result{Watch: &watched{}})
	r.add("watch-max/1000", "nats-kv", result{Watch: &watched{Lost: 3}})
	want := [][]string{
		{"KeyValue API: linearizable get, 64 clients", ">= 1.00", "0.90", "x JetStream's direct get", "no", "90%"},
		{"KeyValue API: 1,000 watchers, deliveries lost", "<= 0", "3.00", "events", "no", "0%"},
	}
	if got := measuredGoals(r)[1:]; !reflect.DeepEqual(got, want) {
		t.Errorf("%q", got)
	}
}

func TestEveryRowIsShown(t *testing.T) {
	o, err := flags(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range o.names() {
		shown := 0
		for _, table := range tables() {
			r := &report{Rows: []string{name}}
			r.add(name, "kvorum", result{Elapsed: time.Second})
			if table.grid(r) != nil {
				shown++
			}
		}
		if shown != 1 {
			t.Errorf("%s is in %d tables", name, shown)
		}
	}
}

func TestJSONRoundTrip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.json")
	want := sample()
	if err := want.save(path); err != nil {
		t.Fatal(err)
	}
	got, err := readReport(path)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v, saved %+v", got, want)
	}
}

func TestPrint(t *testing.T) {
	var w strings.Builder
	sample().print(&w)
	for _, want := range []string{
		"\nWrites\n", "FAILED etcd range-100/64: too slow", "etcd put/64: 2 errors in all repeats: no leader", "\nGoals\n", "79%",
	} {
		if !strings.Contains(w.String(), want) {
			t.Errorf("%q is not in:\n%s", want, w.String())
		}
	}
}

func TestMarkdown(t *testing.T) {
	path := filepath.Join(t.TempDir(), "performance.md")
	save := func() string {
		t.Helper()
		if err := sample().saveMarkdown(path, ""); err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	first := save()
	for _, want := range []string{
		"# Performance\n", "- Machine: 2 x CPU\n", "- Command: `bench --rows x`\n", "- Date: 2026-11-23 10:00 UTC, 2 runs in 1m0s", "etcd 3.7.3",
		"| goal | wanted |", "| put/64 | kvorum | 30000 |", "## Failed rows\n\n```\netcd range-100/64",
	} {
		if !strings.Contains(first, want) {
			t.Errorf("%q is not in:\n%s", want, first)
		}
	}
	for line := range strings.Lines(first) {
		if strings.HasPrefix(line, "| ") && strings.Contains(line, "\t") {
			t.Errorf("a cell with a tab: %s", line)
		}
	}
	if again := save(); again != first {
		t.Errorf("the second page differs:\n%s", again)
	}
	const words = "# Ours\n\nWhat would take it further: less work.\n\n"
	if err := os.WriteFile(path, []byte(words+markdown.Marker+"\na previous report"), 0o644); err != nil {
		t.Fatal(err)
	}
	if again := save(); !strings.HasPrefix(again, words+markdown.Marker) || strings.Contains(again, "a previous report") {
		t.Errorf("what is written by hand must stay, and only that:\n%s", again)
	}
}

func TestGoalsOnTheirOwnPage(t *testing.T) {
	results, goals := filepath.Join(t.TempDir(), "results.md"), filepath.Join(t.TempDir(), "goals.md")
	r := sample()
	if err := r.saveMarkdown(results, goals); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{results, goals} {
		page, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for title, home := range map[string]string{"Writes": results, "Goals": goals} {
			if got, want := strings.Contains(string(page), "\n## "+title+"\n"), path == home; got != want {
				t.Errorf("%s has %q: %v, want %v", filepath.Base(path), title, got, want)
			}
		}
	}
}
