package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

func TestWrongInput(t *testing.T) {
	for _, x := range []struct{ args, want string }{
		{"--rows nonsense", "matches no row"},
		{"--rows put/32", "matches no row"},
		{"--rows put/64,nonsense", "nonsense matches no row"},
		{"--rows [", "syntax error"},
		{"--profile-rows nonsense", "matches no row"},
		{"--systems kvorum,zookeeper", `unknown system "zookeeper": there are kvorum`},
		{"--systems=", "--systems is empty"},
		{"--clients 0", "0 clients"},
		{"--clients 20000", "fewer than"},
		{"--watchers -1", "-1 clients or watchers"},
		{"--time 0s", "--time"},
		{"--repeat 0", "--repeat"},
		{"--keys 99", "--keys"},
		{"--load-keys 1", "--load-keys"},
		{"--value-bytes 4", "--value-bytes"},
		{"--curve-nodes 3,8", "--curve-nodes 8: must be from 1 to 7"},
		{"--curve-keys 1", "--curve-keys 1: must be from 100"},
		{"--connections 64", "--connections 64: must be CALLERS/CONNECTIONS"},
		{"--connections 8/64", "--connections 8/64"},
		{"--connections 8/0", "--connections 8/0"},
		{"--connections 8/4x", "--connections 8/4x"},
		{"--connections 20000/1", "--connections 20000/1"},
		{"--baseline testdata/none", "--baseline: stat testdata/none/kvorum"},
		{"--section speed", "--section speed: must be one of connections, memory, "},
		{"--summary README.md", "--summary needs --section"},
		{"put/64", "no flags: put/64"},
	} {
		if _, err := flags(strings.Fields(x.args)); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%s: %v, without %q", x.args, err, x.want)
		}
	}
}

// TestUsualRows: the usual rows and the summary's sections together measure every goal, but no row twice.
// The goals that compare with a lone request belong to make bench-latency.
func TestUsualRows(t *testing.T) {
	o, err := flags(nil)
	if err != nil {
		t.Fatal(err)
	}
	runs, choices := []options{o}, usual
	for _, s := range sections {
		run := o
		run.section = s.name
		runs, choices = append(runs, run), slices.Concat(choices, s.rows)
	}
	for _, u := range choices {
		if err := o.checkPatterns("usual", strings.Fields(u.rows)); err != nil {
			t.Error(err)
		}
	}
	r := &report{Systems: o.systems}
	for _, row := range o.names() {
		for _, system := range append([]string{limitSystem}, drivers.Names...) {
			for _, run := range runs {
				if run.wanted(row, system, 0) {
					res := result{Ops: 1, Elapsed: 1, Latency: stats.Latency{P50: 1, P99: 1}, Usage: procs.Usage{CPUSeconds: 1, Written: 1, NodeAnonymous: 1}}
					r.Rows = append(r.Rows, row)
					r.add(row, system, res)
				}
			}
		}
	}
	if r.repeats() != 1 {
		t.Error("a row is measured by more than one run")
	}
	for _, line := range goalGrid(r)[1:] {
		if line[2] == "not measured" && !strings.HasPrefix(line[0], "keys-10000000") && line[3] != "x a lone request" {
			t.Errorf("%s, %s: not measured", line[0], line[3])
		}
	}
	if o.wanted("watch-max/10000", "js-default", 0) || !o.wanted("put/64", "js-default", 1) || o.wanted("put/16", "kvorum", 0) || o.wanted("keys-1000000", "kvorum", 1) {
		t.Error("the usual rows are not what they are")
	}
	if o, err = flags([]string{"--rows", "*", "--load-keys", "10000000"}); err != nil || !o.wanted("keys-10000000", "js-default", 1) || !o.wanted("put/16", "kvorum", 0) {
		t.Errorf("all rows are not all: %v", err)
	}
}
