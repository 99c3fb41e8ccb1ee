package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/markdown"
)

// copyOfSummary returns the path of a copy of the published page, and its text.
func copyOfSummary(t *testing.T) (path, text string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "README.md")
	text = fileText(t, "../../docs/benchmarks/README.md")
	must.OK(t, os.WriteFile(path, []byte(text), 0o644))
	return path, text
}

func fileText(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	must.OK(t, err)
	return string(data)
}

// sectionReport has three results for each row that a run with --section measures. Each system has its own figures.
func sectionReport(t *testing.T, name string) *report {
	t.Helper()
	o, err := flags([]string{"--section", name})
	must.OK(t, err)
	r := &report{Machine: "2 x CPU", Versions: []string{"kvorum-node 1.2.3", "etcd Version: 3.7.3", "nats-server: v2.15.2", "baseline kvorum-node 1.0.0"}}
	for system, n := range map[string]float64{"etcd": 1, "gateway-inside": 2, "stock": 3, "kvorum": 4, drivers.Zoned: 5, limitSystem: 6, "js-always": 7, "stock" + baselineSuffix: 2.5} {
		for _, row := range o.names() {
			for _, tail := range []float64{10, 30, 20} {
				if o.wanted(row, system, 0) {
					res := result{Ops: int64(n * 80_010), Elapsed: 8 * time.Second, P50: n, P99: n * tail,
						Failover: &failedOver{ClientGap: 300 * n, ProbeGap: 100 * n, OtherNodes: writerGroup{200 * n, 1}, FailedNode: writerGroup{1000 * n, 5}}}
					res.NodePeak, res.CPUSeconds = int64(n*50*mebi), n
					res.parts = []part{{"put", res}, {"get", res}}
					for _, l := range lightLoads {
						res.parts = append(res.parts, part{l.part, res.parts[0].result})
					}
					r.add(row, system, res)
				}
			}
		}
	}
	return r
}

func TestEachRunReplacesOnlyItsSection(t *testing.T) {
	for name, wanted := range map[string][]string{
		"connections": {"| puts, 1 client | 30,000", "| gets, 1,000 clients | 30,000 (3.0–3.0×) | 20,000 (2.0–2.0×) | 25,000 (2.5–2.5×) | 10,000 | 60,000 |", "Medians of 3 runs of 8 s on "},
		"memory":      {"| under load: peak resident MiB | 150 (3.0×) | 100 (2.0×) | 50.0 |"},
		"light":       {"| 500 gets per second | 25.0 (2.00×) | 12.5 | 2.00 | 1.00 |"},
		"tail":        {"| put to watcher | 3,000 | 5.00 | 1.00 | 100 (50.0–150) | 20.0 (10.0–30.0) |"},
		"zones":       {"| clients in all zones | 5.00 | 4.00 | 1.00 |"},
		"restart":     {"| JetStream KV, nats.go | 2,100 | 0 (0–0) |"},
		"failover":    {"| isolated | Kvorum, nats.go | 300 | 600 | 1 | 3,000 | 5 |", "Machine: 2 x CPU. Versions: Kvorum 1.2.3, etcd 3.7.3, nats-server 2.15.2.\n"},
	} {
		path, old := copyOfSummary(t)
		r := sectionReport(t, name)
		for range 2 {
			must.OK(t, r.saveSection(path, sectionNamed(name)))
		}
		text := fileText(t, path)
		picture := "summary-" + name + ".svg"
		for _, want := range append(wanted, "]("+picture+")") {
			if strings.Count(text, want) != 1 {
				t.Errorf("%q is not exactly once in:\n%s", want, text)
			}
		}
		begin, end := markdown.SectionMarkers(name)
		before, _, _ := strings.Cut(old, begin)
		_, after, _ := strings.Cut(old, end)
		if !strings.HasPrefix(text, before) || !strings.HasSuffix(text, after) {
			t.Errorf("%s changed the rest of the page", name)
		}
		if !strings.Contains(fileText(t, filepath.Join(filepath.Dir(path), picture)), ">etcd<") {
			t.Errorf("%s has no bar for etcd", picture)
		}
	}
}

func TestAnIncompleteRunLeavesTheSummaryUnchanged(t *testing.T) {
	path, old := copyOfSummary(t)
	r := sectionReport(t, "failover")
	delete(r.Results["failover-hang"], "etcd")
	must.OK(t, r.saveSection(path, sectionNamed("failover")))
	if fileText(t, path) != old {
		t.Error("the page has changed")
	}
}

func TestAPageWithoutMarkersIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "README.md")
	must.OK(t, os.WriteFile(path, []byte("# Other\n"), 0o644))
	err := sectionReport(t, "zones").saveSection(path, sectionNamed("zones"))
	if err == nil || fileText(t, path) != "# Other\n" {
		t.Errorf("error %v, page %q", err, fileText(t, path))
	}
}

// losingSystem never answers the calls that begin while it is down.
type losingSystem struct {
	fake
	down atomic.Bool
}

func (s *losingSystem) Open(context.Context, int, drivers.Place) (drivers.Session, error) {
	return &losingSession{down: &s.down}, nil
}

type losingSession struct {
	fakeSession
	down *atomic.Bool
}

func (s *losingSession) Do(ctx context.Context, _ drivers.Kind, _ int, _ string, _ []byte) error {
	if s.down.Load() {
		<-ctx.Done()
	}
	wait.Sleep(ctx, 10*time.Millisecond)
	return ctx.Err()
}

func TestProbesShowTheOutageWhileWritersWaitForLostCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &losingSystem{}
		r, err := (&bench{}).disturb(t.Context(), s, func(int) {
			s.down.Store(true)
			time.AfterFunc(1500*time.Millisecond, func() { s.down.Store(false) })
		})
		must.OK(t, err)
		// The clock is simulated, so the times are exact.
		f := r.Failover
		if f.ProbeGap < 1490 || f.ProbeGap > 1520 || f.Gap < millis(failoverCall) {
			t.Errorf("%+v, want a gap of 1.5 s for the probes and of 10 s for the writers", *f)
		}
	})
}

// hungLeaderSystem never answers the clients of its leader, the second server, once that hangs.
type hungLeaderSystem struct{ losingSystem }

func (s *hungLeaderSystem) Leader(context.Context) (int, error) { return 1, nil }

func (s *hungLeaderSystem) Open(context.Context, int, drivers.Place) (drivers.Session, error) {
	return &hungLeaderSession{losingSession{down: &s.down}}, nil
}

type hungLeaderSession struct{ losingSession }

func (s *hungLeaderSession) Do(ctx context.Context, k drivers.Kind, client int, key string, value []byte) error {
	if client%3 == 1 {
		return s.losingSession.Do(ctx, k, client, key, value)
	}
	wait.Sleep(ctx, 10*time.Millisecond)
	return ctx.Err()
}

func TestClientsOfTheFailedNodeAreCountedApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &hungLeaderSystem{}
		r, err := (&bench{}).disturb(t.Context(), s, func(int) { s.down.Store(true) })
		must.OK(t, err)
		// The clock is simulated. Each of the leader's five clients has had one timeout, and waits until the end.
		f := r.Failover
		if f.OtherNodes != (writerGroup{Wait: 10}) || f.FailedNode.Errors != 5 || f.FailedNode.Wait < millis(failoverMost-10*time.Millisecond) {
			t.Errorf("%+v, want only the leader's clients to wait", *f)
		}
	})
}
