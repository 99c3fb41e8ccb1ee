package main

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// countingSystem is a fake that records how many connections its last session had.
type countingSystem struct {
	fake
	connections int
}

func (s *countingSystem) Open(ctx context.Context, connections int, to drivers.Place) (drivers.Session, error) {
	s.connections = connections
	return s.fake.Open(ctx, connections, to)
}

func TestConnectionRowsHaveTheirCallersAndConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, err := flags([]string{"--rows", "connections-get/*", "--connections", "10/5", "--time", "1s"})
		must.OK(t, err)
		s, rep := &countingSystem{}, &report{}
		alternate(t.Context(), rowsOf(o), 1, &runner{options: o, report: rep, system: s, dir: t.TempDir()})
		// Each of the fake's operations takes a millisecond.
		ops := rep.Results["connections-get/10/5"]["kvorum"][0].Ops
		if s.connections != 5 || ops < 9900 || ops > 10_100 {
			t.Errorf("%d operations on %d connections, want 10,000 on 5", ops, s.connections)
		}
	})
}

func TestConnectionRowsAreComparedWithEtcdNATSAndTheBaseline(t *testing.T) {
	const row = "connections-put/64/64"
	r := &report{Rows: []string{row}, Systems: []string{"stock", "etcd"}, Rounds: 2}
	for system, ops := range map[string]int64{"stock": 300, "stock" + baselineSuffix: 400, "etcd": 100} {
		r.add(row, system, opsIn(ops)[0])
	}
	r.add("limit-connections/64/64", limitSystem, opsIn(500)[0])
	var out strings.Builder
	r.print(&out)
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"3.00 0.33 60% " + row + " stock-baseline 400",
		"peak memory " + row + " stock stock-baseline 1 0.75 1.33 " + row + " stock etcd 1 3.00 0.33",
		"stock NATS client: put, 64 callers on 64 connections >= 2.50 3.00 x etcd yes",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in:\n%s", want, &out)
		}
	}
}
