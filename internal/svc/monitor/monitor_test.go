package monitor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// state is what the service of these tests knows.
type state struct{ queue int }

func TestMonitor(t *testing.T) {
	var down error
	known := &state{queue: 3}
	m := New(func(ctx context.Context) error {
		if _, bounded := ctx.Deadline(); !bounded {
			t.Error("a probe may take for ever")
		}
		return down
	})
	requests := NewRequests("get", "put")
	m.Add(requests, Collect(func(read func(*state)) {
		if known != nil {
			read(known)
		}
	}, Gauge("test_queue", "Its length.", func(s *state) float64 { return float64(s.queue) }),
		Counters("test_seen_total", "By side.", []string{"side"}, func(s *state, add func(float64, ...string)) {
			add(1, "left")
			add(2, "right")
		})))
	requests.Observe("get", 20*time.Millisecond, nil)
	requests.Observe("get", 3*time.Second, api.Errorf(api.KindNoLeader, "none"))
	requests.Observe("get", 0, errors.New("a bug"))
	requests.Observe("unknown", 0, nil)
	server := httptest.NewServer(m.handler())
	defer server.Close()
	_, text := must.HTTPGet(t, server.URL+"/metrics")
	for _, line := range []string{
		"# TYPE test_queue gauge", "test_queue 3", "# TYPE test_seen_total counter", `test_seen_total{side="right"} 2`, `kvorum_build_info{version="` + svc.ProgramVersion() + `"} 1`,
		`kvorum_requests_total{operation="get",outcome="ok"} 1`, `kvorum_requests_total{operation="get",outcome="no_leader"} 1`,
		`kvorum_requests_total{operation="get",outcome="internal"} 1`, `kvorum_request_duration_seconds_bucket{operation="get",le="0.025"} 2`,
	} {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("no line %s", line)
		}
	}
	if strings.Contains(text, `"put"`) || strings.Contains(text, "unknown") {
		t.Error("there are metrics of requests that nobody made")
	}
	known = nil
	if code, text := must.HTTPGet(t, server.URL+"/metrics"); code != http.StatusOK || strings.Contains(text, "test_queue") {
		t.Errorf("%d: a state that is not there any more is told", code)
	}
	down = errors.New("no quorum")
	for path, want := range map[string]string{"/livez": "200 ok\n", "/healthz": "200 ok\n", "/readyz": "503 not ready: no quorum\n"} {
		if code, body := must.HTTPGet(t, server.URL+path); fmt.Sprint(code, " ", body) != want {
			t.Errorf("%s: %d %q, want %q", path, code, body, want)
		}
	}
	down = nil
	if code, _ := must.HTTPGet(t, server.URL+"/readyz"); code != http.StatusOK {
		t.Errorf("ready: %d", code)
	}
}

// What is counted of each request costs it little, and no memory.
func BenchmarkObserve(b *testing.B) {
	r := NewRequests("get")
	b.ReportAllocs()
	for b.Loop() {
		r.Observe("get", time.Millisecond, nil)
	}
}

func TestObserveAllocatesNothing(t *testing.T) {
	r := NewRequests("get")
	if n := testing.AllocsPerRun(100, func() { r.Observe("get", time.Millisecond, nil) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
