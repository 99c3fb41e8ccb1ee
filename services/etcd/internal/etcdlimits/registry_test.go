package etcdlimits

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// fakeStore takes each token for the name of its user, and records the gateway's reports.
type fakeStore struct {
	mu         sync.Mutex
	limits     map[string]*kvpb.Limits
	revision   uint64
	down       bool
	toClose    []string
	identified int
	reports    []*kvpb.GatewayRequest
}

func (s *fakeStore) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *fakeStore) limit(user string, limits *kvpb.Limits) {
	s.change(func() {
		s.limits[user] = limits
		s.revision++
	})
}

func (s *fakeStore) Identify(_ context.Context, token string) (*kvpb.AuthStatusResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.identified++
	if s.down {
		return nil, api.Errorf(api.KindUnavailable, "down")
	}
	return &kvpb.AuthStatusResponse{User: token, Limits: s.limits[token], AuthRevision: s.revision}, nil
}

func (s *fakeStore) Report(_ context.Context, r *kvpb.GatewayRequest) (*kvpb.GatewayResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reports = append(s.reports, r)
	resp := &kvpb.GatewayResponse{AuthRevision: s.revision, Close: s.toClose}
	s.toClose = nil
	return resp, nil
}

// fakeConn is a client's connection. Its address is its name.
type fakeConn struct {
	net.Conn
	name string
}

func (c fakeConn) RemoteAddr() net.Addr        { return &net.UnixAddr{Name: c.name} }
func (c fakeConn) Write(p []byte) (int, error) { return len(p), nil }
func (c fakeConn) Close() error                { return nil }

// gateway is a running registry, with virtual time.
type gateway struct {
	*Registry
	t     *testing.T
	store *fakeStore
}

func withGateway(t *testing.T, test func(*testing.T, gateway)) {
	synctest.Test(t, func(t *testing.T) {
		store := &fakeStore{limits: map[string]*kvpb.Limits{}}
		g := gateway{NewRegistry("g", store), t, store}
		go g.Run(t.Context())
		test(t, g)
		time.Sleep(probeEvery) // lets a check of connections end
	})
}

// connect opens a connection, and makes a call on it.
func (g gateway) connect(address, user string) (*Conn, error) {
	g.add(fakeConn{name: address})
	return g.Call(g.t.Context(), address, user)
}

// nextReport waits for one interval, and returns the last report.
func (g gateway) nextReport() (report *kvpb.GatewayRequest) {
	time.Sleep(usage.Interval)
	synctest.Wait()
	g.store.change(func() { report = g.store.reports[len(g.store.reports)-1] })
	return report
}

// expectOpen checks which of the connections "1" to "9" are open.
func (g gateway) expectOpen(want string) {
	g.t.Helper()
	got := ""
	for address := range strings.SplitSeq("123456789", "") {
		if g.find(address) != nil {
			got += address
		}
	}
	if got != want {
		g.t.Errorf("the connections %q are open, want %q", got, want)
	}
}

func TestConnectionAboveTheLimitIsRefusedAndClosed(t *testing.T) {
	withGateway(t, func(t *testing.T, g gateway) {
		g.store.limit("ann", &kvpb.Limits{Connections: 1})
		first := must.In(t).Get(g.connect("1", "ann"))
		if must.Err(g.connect("2", "ann")) == nil {
			t.Error("a second connection is accepted")
		}
		must.In(t).Get(g.connect("3", "bob"))
		throttled := g.nextReport().Throttled
		if len(throttled) != 1 || throttled[0].User != "ann" || throttled[0].Connections != 1 {
			t.Errorf("the report has the refusals %v", throttled)
		}
		g.expectOpen("13")
		must.OK(t, first.Close())
		must.OK(t, must.Err(g.connect("4", "ann")))
	})
}

func TestLowerLimitClosesTheNewestConnections(t *testing.T) {
	withGateway(t, func(t *testing.T, g gateway) {
		for _, address := range []string{"1", "2", "3", "4"} {
			must.In(t).Get(g.connect(address, "ann"))
		}
		g.store.limit("ann", &kvpb.Limits{Connections: 2})
		g.nextReport()
		g.expectOpen("12")
	})
}

func TestProxyCountsForNoUser(t *testing.T) {
	withGateway(t, func(t *testing.T, g gateway) {
		g.store.limit("ann", &kvpb.Limits{Connections: 1})
		must.In(t).Get(g.connect("1", "ann"))
		must.In(t).Get(g.Call(t.Context(), "1", "bob"))
		must.OK(t, must.Err(g.connect("2", "ann")))
		must.OK(t, must.Err(g.Call(t.Context(), "1", "ann")))
	})
}

func TestCallsDoNotEachAskTheNodes(t *testing.T) {
	withGateway(t, func(t *testing.T, g gateway) {
		expectQuestions := func(want int) {
			t.Helper()
			for range 5 {
				must.In(t).Get(g.Call(t.Context(), "1", "ann"))
			}
			g.store.change(func() {
				if g.store.identified != want {
					t.Errorf("the nodes were asked %d times, want %d", g.store.identified, want)
				}
			})
		}
		g.store.change(func() { g.store.down = true })
		g.add(fakeConn{name: "1"})
		expectQuestions(1)
		g.store.change(func() { g.store.down = false })
		g.nextReport()
		expectQuestions(2) // the failure is not remembered for longer than an interval
		g.nextReport()
		expectQuestions(2)
	})
}

func TestReportHasRatesAndClosesWhatTheNodesName(t *testing.T) {
	withGateway(t, func(t *testing.T, g gateway) {
		c := must.In(t).Get(g.connect("1", "ann"))
		must.In(t).Get(c.Write(make([]byte, 100)))
		row := g.nextReport().Connections[0]
		if row.User != "ann" || row.Address != "1" || row.Usage.Requests != 1 || row.Usage.SentBytes != 100 {
			t.Errorf("the first report has %v", row)
		}
		idle := g.nextReport().Connections[0].Usage
		if idle.Requests != 0 || idle.SentBytes != 0 {
			t.Errorf("an idle connection has %v", idle)
		}

		must.In(t).Get(g.connect("2", "ann"))
		unknown := usage.ID("g", 99)
		g.store.change(func() { g.store.toClose = []string{row.Id, unknown} })
		report := g.nextReport()
		if strings.Join(report.Closed, " ") != row.Id || strings.Join(report.Unknown, " ") != unknown {
			t.Errorf("the gateway confirms with %v", report)
		}
		g.expectOpen("2")
	})
}

// fakeWatches is the number of watches of a stream.
type fakeWatches struct {
	mu    sync.Mutex
	count int
}

func (w *fakeWatches) Len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count
}

func (w *fakeWatches) Shed(n int, _ string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count -= n
}

// watch opens a stream on a new connection, and tries to create a number of watches in it.
func (g gateway) watch(address, user string, n int) (*WatchStream, *fakeWatches) {
	must.In(g.t).Get(g.connect(address, user))
	watches := &fakeWatches{}
	stream := g.Watching(address, user, watches)
	for range n {
		stream.Create(g.t.Context(), func() { watches.Shed(-1, "") })
	}
	return stream, watches
}

func TestWatchLimitSpansStreams(t *testing.T) {
	withGateway(t, func(t *testing.T, g gateway) {
		g.store.limit("ann", &kvpb.Limits{Watches: 3})
		g.watch("1", "ann", 2)
		second, watches := g.watch("2", "ann", 2)
		refusal := second.Create(t.Context(), func() { t.Error("a watch above the limit was created") })
		if watches.Len() != 1 || !strings.Contains(refusal, "ann") {
			t.Errorf("the second stream has %d watches, and the refusal %q", watches.Len(), refusal)
		}

		must.OK(t, g.find("1").Close()) // its watches stop counting before its stream has ended
		second.Close()
		_, watches = g.watch("3", "ann", 4)
		if watches.Len() != 3 {
			t.Errorf("a later stream has %d watches, want 3", watches.Len())
		}
	})
}

func TestLowerLimitCancelsWatchesOfTheLargestStream(t *testing.T) {
	withGateway(t, func(t *testing.T, g gateway) {
		_, small := g.watch("1", "ann", 2)
		_, large := g.watch("2", "ann", 5)
		g.store.limit("ann", &kvpb.Limits{Watches: 4})
		g.nextReport()
		if small.Len() != 2 || large.Len() != 2 {
			t.Errorf("the streams have %d and %d watches, want 2 and 2", small.Len(), large.Len())
		}
	})
}
