package main

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// stalling is a system that answers nothing until a moment.
type stalling struct {
	fakeSession
	until atomic.Int64 // Unix time, nanoseconds
}

func (s *stalling) Do(context.Context, drivers.Kind, int, string, []byte) error {
	time.Sleep(max(time.Millisecond, time.Until(time.Unix(0, s.until.Load()))))
	return nil
}

type stallingSystem struct {
	fake
	session stalling
}

func (s *stallingSystem) Open(context.Context, int, drivers.Place) (drivers.Session, error) {
	return &s.session, nil
}

// TestBeside: all puts that were due while a system stood still count with their delay.
func TestBeside(t *testing.T) {
	for stall, wantP50 := range map[time.Duration]float64{0: 1, 800 * time.Millisecond: 300} {
		synctest.Test(t, func(t *testing.T) {
			o, err := flags(nil)
			must.OK(t, err)
			s := &stallingSystem{}
			r, err := newBench(o).beside(t.Context(), s, func() (result, error) {
				s.session.until.Store(time.Now().Add(stall).UnixNano())
				time.Sleep(time.Second)
				return result{Elapsed: time.Second}, nil
			})
			if err != nil || r.Elapsed != time.Second || r.Errors != 0 {
				t.Errorf("%v, %+v", err, r)
			}
			if r.Ops < steadyRate-2 || r.Ops > steadyRate || r.P50 < wantP50*0.98 || r.P50 > wantP50*1.02 {
				t.Errorf("%d puts, p50 %v ms, not %v", r.Ops, r.P50, wantP50)
			}
		})
	}
}

func TestSpend(t *testing.T) {
	script := `x=$(head -c 3000000 /dev/zero | tr "\0" x); i=0; while [ $i -lt 200000 ]; do i=$((i+1)); done`
	r, err := spend(t.Context(), &procs.Group{}, []string{"sh", "-c", script})
	if err != nil || r.Elapsed <= 0 || r.Command.CPUSeconds < 0.01 || r.Command.Anonymous < 3e6 || r.Command.Anonymous > 1e8 {
		t.Errorf("%v, %v, %+v", err, r.Elapsed, r.Command)
	}
	if _, err := spend(t.Context(), &procs.Group{}, []string{"sh", "-c", "echo full >&2; exit 3"}); err == nil || !strings.Contains(err.Error(), "exit status 3: full") {
		t.Errorf("a command that fails: %v", err)
	}
}

// testSpent looks at a row of backups that was measured for real.
func testSpent(t *testing.T, name string, r result) {
	t.Helper()
	c := r.Command
	if r.Elapsed <= 0 || name != "backup/verify" && c.Disk == 0 || name != "backup/delete" && (c.CPUSeconds <= 0 || c.Anonymous == 0) || name == "backup/save" && r.Ops == 0 {
		t.Errorf("%s: %+v, %+v", name, r, *c)
	}
	if name != "backup/delete" {
		return
	}
	if len(r.parts) != 2 {
		t.Fatalf("%d parts", len(r.parts))
	}
	for _, p := range r.parts {
		if c := p.Command; p.Ops == 0 || p.Elapsed <= 0 || c.Disk == 0 || c.DiskBefore == 0 {
			t.Errorf("%s: %+v, %+v", p.name, p.result, *c)
		}
	}
}
