package node

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// A node without data that could serve is live, says why it is not ready, and what its
// clients meet.
func TestNotServing(t *testing.T) {
	m := newMetrics()
	look := func() (alarms []string) {
		m.alarms(func(on []string) { alarms = on })
		m.scrape(func(*sample) { t.Error("a node is seen that is not there") })
		return alarms
	}
	if err := m.ready(context.Background()); err == nil || !slices.Equal(look(), []string{"unavailable"}) {
		t.Errorf("before it runs: %v, alarms %q", err, look())
	}
	m.damaged.Store(true)
	if err := m.ready(context.Background()); err == nil || !strings.Contains(err.Error(), "corrupt") || !slices.Equal(look(), []string{"corrupt"}) {
		t.Errorf("damaged: %v, alarms %q", err, look())
	}
}

// A node whose consensus hangs is seen, but for what only that knows, and is not ready.
func TestHangingNodeIsSeen(t *testing.T) {
	cfg := Config{
		Name: "node-1", Peers: []Peer{{Name: "node-1", Address: "127.0.0.1:1"}}, DataDir: t.TempDir(), Secret: "a-secret-of-this-test",
		Listen: "127.0.0.1:0", PeerListen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	}
	m, stopped, hang, hangs := newMetrics(), make(chan error, 1), make(chan struct{}), make(chan struct{})
	running, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	defer stop()
	go func() { stopped <- serve(running, &cfg, cluster.NewView(cfg.clusterOptions()), m) }()
	if !wait.Until(running, func() bool { return m.ready(running) == nil }) {
		t.Fatalf("it never became ready: %v", <-stopped)
	}
	m.node.Load().raft.Do(func(*member.Member) { close(hangs); <-hang })
	<-hangs
	ctx, cancel := context.WithTimeout(running, 100*time.Millisecond)
	defer cancel()
	if err := m.ready(ctx); err == nil {
		t.Error("it is ready")
	}
	scrape := func() string {
		answer := httptest.NewRecorder()
		m.monitor.Metrics().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		return answer.Body.String()
	}
	if text := scrape(); !strings.Contains(text, "\nkvorum_raft_term ") || strings.Contains(text, "kvorum_raft_committed_index") {
		t.Errorf("a scrape gives:\n%s", text)
	}
	close(hang)
	stop()
	if <-stopped != nil {
		t.Error("it did not stop in order")
	}
	if text := scrape(); strings.Contains(text, "kvorum_raft_term") || !strings.Contains(text, `kvorum_alarm{alarm="unavailable"} 1`) {
		t.Errorf("after it has stopped, a scrape gives:\n%s", text)
	}
}
