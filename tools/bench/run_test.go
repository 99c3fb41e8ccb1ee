package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// fake is a system without servers, whose operations take a millisecond.
type fake struct {
	session fakeSession
	starts  int
	group   procs.Group
}

func (f *fake) Name() string                        { return "kvorum" }
func (f *fake) Start(context.Context, string) error { f.starts++; return nil }
func (f *fake) Ready(context.Context) error         { return nil }
func (f *fake) Stop()                               {}
func (f *fake) Servers() *procs.Group               { return &f.group }
func (f *fake) Leader(context.Context) (int, error) { return 0, nil }
func (f *fake) Has(drivers.Kind) bool               { return true }
func (f *fake) Open(context.Context, int, drivers.Place) (drivers.Session, error) {
	return &f.session, nil
}

type fakeSession struct {
	broken   drivers.Kind // fails always; put for none
	compares bool
	lose     int // of a put's deliveries
	events   []func(int64, []byte)
	revision int64
}

func (s *fakeSession) Do(_ context.Context, k drivers.Kind, _ int, key string, value []byte) error {
	time.Sleep(time.Millisecond)
	switch {
	case k == s.broken && k != drivers.Put:
		return errors.New("broken")
	case k == drivers.CompareAndPut && s.compares && s.revision > 0:
		return errors.New("not that revision")
	case k == drivers.Put:
		s.revision++
		for _, event := range s.events[min(s.lose, len(s.events)):] {
			event(s.revision, value)
		}
	}
	return nil
}

func (s *fakeSession) PutAll(context.Context, int, []string, []byte) error { return nil }
func (s *fakeSession) Watch(_ context.Context, _ int, _ string, event func(int64, []byte)) error {
	s.events = append(s.events, event)
	return nil
}
func (s *fakeSession) Leases(context.Context, int) error { return nil }
func (s *fakeSession) Keep(context.Context, int) error   { time.Sleep(time.Millisecond); return nil }
func (s *fakeSession) Close()                            { s.events = nil }

// runFake runs rows on a fake for a second each.
func runFake(t *testing.T, f *fake, rows string) *report {
	t.Helper()
	o, err := flags([]string{"--rows", rows, "--time", "1s", "--clients", "1,8", "--watchers", "5"})
	if err != nil {
		t.Fatal(err)
	}
	rep := &report{Rows: o.names()}
	alternate(t.Context(), rowsOf(o), 1, &runner{options: o, report: rep, system: f, dir: t.TempDir()})
	return rep
}

func TestClosedLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rep := runFake(t, &fake{}, "get/*,lease-keepalive/64")
		for row, want := range map[string]int64{"get/1": 1000, "get/8": 8000, "lease-keepalive/64": 6_400_000} {
			r := rep.Results[row]["kvorum"][0]
			if r.Ops < want*99/100 || r.Ops > want*101/100 || r.Elapsed != time.Second || r.P50 < 0.99 || r.P99 > 1.01 || r.Errors != 0 {
				t.Errorf("%s: %d operations in %v, p50 %v ms, p99 %v ms", row, r.Ops, r.Elapsed, r.P50, r.P99)
			}
		}
	})
}

func TestSystemAndBaselineAlternateOnTheSameClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var order []string
		noted := row{name: "put/64", needs: drivers.Put, run: func(_ context.Context, b *bench, _ drivers.System) (result, error) {
			order = append(order, filepath.Base(b.home))
			return result{}, nil
		}}
		o, err := flags([]string{"--rows", noted.name, "--aging", "0"})
		must.OK(t, err)
		rep, dir := &report{}, t.TempDir()
		alternate(t.Context(), []row{noted}, 2,
			&runner{options: o, report: rep, system: &fake{}, dir: dir},
			&runner{options: o, report: rep, system: &fake{}, dir: dir, isBaseline: true})
		want := []string{"kvorum1", "kvorum-baseline1", "kvorum-baseline1", "kvorum1"}
		if !slices.Equal(order, want) {
			t.Errorf("clusters measured: %v, want %v", order, want)
		}
	})
}

func TestRoundsShareAFreshClusterIfTheRowAllowsIt(t *testing.T) {
	for reusable, starts := range map[bool]int{true: 1, false: 3} {
		synctest.Test(t, func(t *testing.T) {
			x := row{name: "put/64", fresh: true, reusable: reusable, run: func(context.Context, *bench, drivers.System) (result, error) { return result{}, nil }}
			o, f := must.In(t).Get(flags([]string{"--rows", x.name, "--rounds", "3"})), &fake{}
			alternate(t.Context(), []row{x, x}, o.rounds, &runner{options: o, report: &report{}, system: f, dir: t.TempDir()})
			must.Equal(t, f.starts, 2*starts)
		})
	}
}

// TestFailedRow: it is told, and the rows after it have a new cluster.
func TestFailedRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{session: fakeSession{broken: drivers.RangeOf100}}
		rep := runFake(t, f, "get/8,range-100/8,txn-4/8")
		if len(rep.Failed) != 1 || !strings.HasPrefix(rep.Failed[0], "kvorum range-100/8: ") || !strings.HasSuffix(rep.Failed[0], ": broken") {
			t.Errorf("failed: %q", rep.Failed)
		}
		if rep.Results["range-100/8"] != nil || rep.Results["txn-4/8"] == nil || f.starts != 2 {
			t.Errorf("%d starts, results %v", f.starts, rep.Results)
		}
	})
}

func TestCompareThatDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rep := runFake(t, &fake{}, "compare-and-put/8")
		if len(rep.Failed) != 1 || !strings.Contains(rep.Failed[0], "old revision succeeded") {
			t.Errorf("failed: %q", rep.Failed)
		}
		if err := compares(t.Context(), &fakeSession{compares: true}, ""); err != nil {
			t.Error(err)
		}
	})
}

func TestWatchCounts(t *testing.T) {
	for _, lose := range []int{0, 2} {
		synctest.Test(t, func(t *testing.T) {
			rep := runFake(t, &fake{session: fakeSession{lose: lose}}, "watch-latency/5,watch-create/5")
			r := rep.Results["watch-latency/5"]["kvorum"][0]
			deliveries := r.Watch.Puts * int64(5-lose)
			if r.Watch.Puts < 85 || r.Watch.Puts > 95 || r.Ops != deliveries || r.P50 < 0.99 || r.P50 > 1.01 {
				t.Errorf("%d deliveries of %d puts, p50 %v ms", r.Ops, r.Watch.Puts, r.P50)
			}
			created := rep.Results["watch-create/5"]["kvorum"][0]
			if created.Watch.Lost != int64(lose) || r.Watch.Late != 0 || (r.Watch.Lost > 0) != (lose > 0) || r.Watch.Lost%2 != 0 {
				t.Errorf("lost %d of one, %+v of all", created.Watch.Lost, *r.Watch)
			}
		})
	}
}
