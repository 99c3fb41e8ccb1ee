package degraded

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
	"github.com/kvorum/kvorum/internal/testkit/probe"
)

func TestSelectRows(t *testing.T) {
	rows := must.In(t).Get(selectRows([]string{"put/*", "put/1Mbit", "disk-follower/70ms"}))
	if len(rows) != 3 || rows[0].link.BytesPerSecond != 125_000 || rows[2].delay != 70*time.Millisecond || !slices.Equal(rows[2].healthy(), []int{0, 1}) {
		t.Errorf("selected %+v", rows)
	}
	for _, name := range []string{"", "[", "put", "put/0Mbit", "link/1ms", "link-all/-1ms", "link-all/101%", "disk-all/5%", "cpu-all/0ms", "routes-all/1ms", "fan-all/1ms"} {
		if _, err := selectRows([]string{name}); err == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}

func TestGoals(t *testing.T) {
	const ms = time.Millisecond
	normal := [operations]time.Duration{event: 4 * ms}
	for _, c := range []struct {
		row          string
		ours, theirs result
		want         string
	}{
		{"put/1Mbit", result{Took: 12 * ms, Bytes: 14}, result{Took: 10 * ms, Bytes: 10}, "bytes"},
		{"put/1Mbit", result{Took: 14 * ms, Bytes: 12}, result{Took: 10 * ms, Bytes: 10}, "time"},
		{"put/1Mbit", result{Took: ms, Failed: true}, result{Failed: true}, "success"},
		{"disk-all/1ms", result{Medians: normal, LeasesLost: 1}, result{Served: [operations]float64{get: 5}, LeasesLost: 1}, ""},
		{"disk-all/1ms", result{LeasesLost: 1, LeaderChanges: 1}, result{Served: [operations]float64{get: 6}}, "served,leases,leader changes"},
		{"disk-leader/1ms", result{Normal: normal, Medians: [operations]time.Duration{event: 13 * ms}, LeaderChanges: 1}, result{}, ""},
		{"disk-leader/1ms", result{Normal: normal, Medians: [operations]time.Duration{event: 14 * ms}, LeasesLost: 1}, result{LeasesLost: 1}, "medians,leases"},
	} {
		row, _ := parseRow(c.row)
		if got := strings.Join(row.missed(&c.ours, &c.theirs), ","); got != c.want {
			t.Errorf("%+v: missed %q", c, got)
		}
	}
}

// echo is a client whose puts take a second and reach only its own watch, twice. Its gets fail.
type echo struct {
	probe.Client
	event func(string)
}

func (e *echo) Get(context.Context, string) error { return errors.New("refused") }

func (e *echo) Put(_ context.Context, _, value string) error {
	time.Sleep(time.Second) // virtual time
	if e.event != nil {
		e.event(value)
		e.event(value)
	}
	return nil
}

func (e *echo) Watch(_ context.Context, _ string, event func(string)) error {
	e.event = event
	return nil
}

func TestLoadCountsWhatIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &load{clients: []probe.Client{new(echo), new(echo), new(echo), new(echo)}}
		for _, c := range l.clients {
			must.OK(t, l.watch(t.Context(), c))
		}
		got := l.run(t.Context(), faultTime)
		if got.served() != [operations]float64{100, 0, 25} || got.medians() != [operations]time.Duration{time.Second, deadline, deadline} {
			t.Errorf("served %v with the medians %v", got.served(), got.medians())
		}
	})
}

func TestDefaultRowsFillThePerformancePage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "README.md")
	must.WriteFile(t, path, string(must.ReadFile(t, "../../../../docs/benchmarks/README.md")))
	r := &report{rows: must.In(t).Get(selectRows([]string{"*"})), results: map[measurement]*result{}}
	if r.save("", path) == nil {
		t.Error("the page was written without results")
	}
	for _, row := range r.rows {
		for _, system := range systems {
			if row.appliesTo(system) {
				r.results[measurement{row.name, system}] = &result{Served: [operations]float64{100, 37, 90}, Medians: [operations]time.Duration{123 * time.Millisecond, deadline}, LeasesLost: 2}
			}
		}
	}
	must.OK(t, r.save("", path))
	if want := "| no fault | 37%, 123 / fails ms, 2 of 3 leases lost |"; !strings.Contains(string(must.ReadFile(t, path)), want) {
		t.Errorf("the page lacks %q", want)
	}
}
