package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// TestRows runs rows of every kind on clusters of ours, for a moment each. It says
// nothing about speed.
func TestRows(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and starts servers")
	}
	ctx := t.Context() // every start and every row has its own timeout
	bin := os.Getenv("KVORUM_BIN")
	if bin == "" {
		bin = t.TempDir()
		if err := drivers.BuildOurs(ctx, bin); err != nil {
			t.Fatal(err)
		}
	}
	for name, rows := range map[string]string{
		"kvorum":         "put/8,compare-and-put/8,get*/8,range-100/8,txn-4/8,lease-keepalive/64,users-*,watch-*/20,watch-rate/300,scale-direct/20,backup/*,keys-1000,curve-clients/8,curve-keys/500,curve-nodes/5,latency-*/2ms/all/300",
		"gateway":        "put/8,users-get/8,lease-keepalive/64,watch-latency/20",
		"stock":          "put/8,compare-and-put/8,counter-*/8,get*/8,sustained-get/64,connections-put/8/8,put-rate/300,listing/*",
		"kvorum-zones":   "latency-watch/2ms/all/300",
		"gateway-inside": "put/8,get/8,counter-add/8,aged-versions/recent,aged-deleted/lock,listing/*",
		"nats-kv":        "put/8,compare-and-put/8,get/8,watch-max/20",
	} {
		t.Run(name, func(t *testing.T) { testRows(ctx, t, bin, name, rows) })
	}
	t.Run("aging", func(t *testing.T) { testAging(ctx, t, bin) })
}

func testRows(ctx context.Context, t *testing.T, bin, system, rows string) {
	o, err := flags([]string{"--time", "200ms", "--quiet", "200ms", "--repeat", "1", "--keys", "500", "--load-keys", "1000", "--clients", "8", "--connections", "8/8", "--watchers", "20",
		"--curve-clients", "8", "--curve-keys", "500", "--curve-nodes", "5", "--traces", t.TempDir(), "--rows", rows})
	if err != nil {
		t.Fatal(err)
	}
	o.bin = bin
	rep := &report{Rows: o.names()}
	s, err := drivers.New(system, bin)
	if err != nil {
		t.Fatal(err)
	}
	alternate(ctx, rowsOf(o), 1, &runner{options: o, report: rep, system: s, dir: t.TempDir()})
	// On a busy machine, no operation may end within so short a time. Such a row is measured again, for longer.
	for _, name := range o.names() {
		list := rep.Results[name][system]
		if len(list) == 1 && list[0].Ops == 0 && list[0].Command == nil {
			longer := o
			longer.rows, longer.time = []string{name}, 5*time.Second
			delete(rep.Results, name)
			alternate(ctx, rowsOf(longer), 1, &runner{options: longer, report: rep, system: s, dir: t.TempDir()})
		}
	}
	if rep.Failed != nil {
		t.Error(rep.Failed)
	}
	for _, name := range o.names() {
		if !o.wanted(name, system, 0) || name == "limit-sync" || name == "backup/to-kvorum" {
			continue
		}
		list := rep.Results[name][system]
		if len(list) != 1 {
			t.Errorf("%s has %d results", name, len(list))
			continue
		}
		r := list[0]
		if r.Command != nil {
			testSpent(t, name, r)
			continue
		}
		if r.Ops == 0 || r.CPUSeconds <= 0 || r.DriverCPU <= 0 || r.NodeAnonymous == 0 {
			t.Errorf("%s: %+v", name, r)
		}
		if strings.HasPrefix(name, "latency-") && (r.P50 < 2 || r.Errors > 0) { // a quorum takes a round trip
			t.Errorf("%s: %+v", name, r)
		}
		if (name == "put/8" || name == "put-rate/300") && r.SyncsPerOp <= 0 {
			t.Errorf("%s has no syncs: %+v", name, r)
		}
		if w := r.Watch; w != nil && (w.Puts == 0 || w.Lost > 0 || w.Repeated > 0) {
			t.Errorf("%s: %+v", name, *w)
		}
		if l := r.Load; strings.HasPrefix(name, "keys-") && (len(l.Restarts) != coldRestarts || l.Watch < l.Restarts[coldRestarts-1] || l.DiskBytes == 0 || len(l.Nodes) != 5) {
			t.Errorf("%s: %+v", name, *l)
		}
	}
}

func TestPlaces(t *testing.T) {
	urls := []string{"a", "b", "c"}
	if got := drivers.Rotate(urls, 4); !slices.Equal(got, []string{"b", "c", "a"}) {
		t.Errorf("%v", got)
	}
	for connections, want := range map[int]int{1: 1, 7: 1, 64: 8, 256: 32} {
		if got := connectionsFor(connections); got != want {
			t.Errorf("%d clients have %d connections", connections, got)
		}
	}
}

// testAging: a shared cluster has its keys, overwritten and compacted, and no others.
func testAging(ctx context.Context, t *testing.T, bin string) {
	o, err := flags([]string{"--quiet", "0", "--keys", "300", "--aging", "2"})
	if err != nil {
		t.Fatal(err)
	}
	s := &drivers.Kvorum{Bin: bin}
	r := &runner{options: o, system: s, dir: t.TempDir()}
	defer r.end()
	if err := r.prepare(ctx, row{}, 0); err != nil {
		t.Fatal(err)
	}
	c := connect.Client(t, s.URLs[0])
	all, err := c.Range(ctx, client.Prefix(drivers.Prefix))
	if err != nil || len(all.KVs) != o.keys || all.KVs[0].Version != 3 {
		t.Fatalf("%.300v, %v", all, err)
	}
	if _, err := c.Get(ctx, r.key(0), client.AtRevision(all.KVs[0].CreateRevision)); !errors.Is(err, client.ErrCompacted) {
		t.Errorf("the first version: %v", err)
	}
}
