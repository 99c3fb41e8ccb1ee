package watch_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// TestPermits: a user gets the events of what a node lets it read. A node is asked once
// for a range until the users change, and never while they do not count.
func TestPermits(t *testing.T) {
	n := startNode(t)
	n.commit("/a/1", "/b/1")
	nc, err := n.bus.Service()
	must.OK(t, err)
	var asked atomic.Int64
	var granted atomic.Bool
	for _, subject := range []string{api.SubjectRange, natsbus.As("*") + api.SubjectRange} {
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) {
			asked.Add(1)
			var r kvpb.RangeRequest
			if err := proto.Unmarshal(m.Data, &r); err != nil || !r.CountOnly {
				t.Errorf("asked %v, %v", &r, err)
			}
			principal, _ := natsbus.Sender(m.Subject)
			refusal := api.Errorf(api.KindPermissionDenied, "not %s", r.Key)
			switch {
			case principal == "":
				refusal = api.Errorf(api.KindUnauthenticated, "who are you?")
			case granted.Load(), string(r.Key) == "/a/" && string(r.RangeEnd) == "/a0", principal == "root" && string(r.Key) == "\x00" && string(r.RangeEnd) == "\x00":
				_ = m.Respond(nil)
				return
			}
			_ = m.RespondMsg(&nats.Msg{Header: refusal.Header(), Data: refusal.Body()})
		}); err != nil {
			t.Fatal(err)
		}
	}
	var txns atomic.Int64
	if _, err := nc.Subscribe(natsbus.As("*")+api.SubjectTxn, func(m *nats.Msg) {
		txns.Add(1)
		var txn kvpb.TxnRequest
		if err := proto.Unmarshal(m.Data, &txn); err != nil || len(txn.Compare)+len(txn.Failure) > 0 || len(txn.Success) > api.MaxTxnOps {
			t.Errorf("asked %v, %v", &txn, err)
		}
		for _, op := range txn.Success {
			if !op.GetRange().GetCountOnly() || !strings.HasPrefix(string(op.GetRange().GetKey()), "/a/") {
				refusal := api.Errorf(api.KindPermissionDenied, "not all")
				_ = m.RespondMsg(&nats.Msg{Header: refusal.Header(), Data: refusal.Body()})
				return
			}
		}
		_ = m.Respond(nil)
	}); err != nil {
		t.Fatal(err)
	}
	start(t, n, "watch-1", 0)
	as := func(user string) *nats.Conn {
		nc := connect.NATS(t, n.bus.URL(), nats.UserInfo(user, ""))
		return nc
	}
	anonymous, alice, root := dial(t, n), as("alice"), as("root")
	wants := func(nc *nats.Conn, subject string, want api.Kind) {
		t.Helper()
		m := ask(t, nc, subject, "", nil)
		if e := api.ParseError(m.Header, m.Data); e == nil && want != "" || e != nil && e.Kind != want {
			t.Errorf("%s: %v, want %q", subject, e, want)
		}
	}
	wants(anonymous, "kv.history", "")
	if asked.Load() != 0 {
		t.Error("a node was asked although users do not count")
	}
	wants(alice, "kv.history", api.KindPermissionDenied) // a node has enabled users before the feed tells
	for _, revision := range []uint64{7, 8} {
		n.mu.Lock()
		n.users = revision
		n.mu.Unlock()
		n.commit("/a/2")
		before := asked.Load()
		waittest.Until(t, "the fan-out knows that users have changed, and what a node says since", func() bool {
			last := asked.Load()
			wants(alice, "kv.history.a", "")
			return last > before && asked.Load() == last
		})
		wants(alice, "kv.sync.a", "") // the same range
		wants(alice, "kv.sync.b", api.KindPermissionDenied)
		wants(alice, "kv.history", api.KindPermissionDenied)
		wants(root, "kv.history", "")
		wants(anonymous, "kv.history.a", api.KindUnauthenticated)
		last := asked.Load()
		wants(root, "kv.sync", "")
		both := `{"ranges":[{"key":"/a/","prefix":true,"since":"99"},{"key":"/b/","prefix":true,"since":"99"}]}`
		if m := ask(t, alice, "kv.sync", "", []byte(both)); !strings.Contains(string(m.Data), `"changed":["1"]`) {
			t.Errorf("only the range that may be read is to be confirmed: %s", m.Data)
		}
		if asked.Load() != last {
			t.Error("a node was asked again although no user has changed")
		}
		granted.Store(true) // the feed has not told yet
		wants(alice, "kv.history.b", "")
		granted.Store(false)
	}

	since := n.commit("/other")
	n.commit("/a/7", "/b/7")
	var ranges []string
	for i := range 2 * api.MaxTxnOps {
		ranges = append(ranges, fmt.Sprintf(`{"key":"/a/%d","since":"%d"}`, i, since))
	}
	catchUp := func() string {
		return string(ask(t, alice, "kv.sync", "", []byte(`{"events":true,"ranges":[`+strings.Join(ranges, ",")+`]}`)).Data)
	}
	reads, before := asked.Load(), txns.Load()
	waittest.Until(t, "the event of a permitted key is returned", func() bool { return strings.Contains(catchUp(), `"key":"/a/7"`) })
	if asked.Load() != reads || txns.Load()-before > 10 { // two, unless they are repeated
		t.Errorf("%d reads and %d transactions for %d ranges", asked.Load()-reads, txns.Load()-before, len(ranges))
	}
	ranges = append(ranges, fmt.Sprintf(`{"key":"/b/7","since":"%d"}`, since))
	if got := catchUp(); strings.Contains(got, "/b/7") || !strings.Contains(got, `"changed":["256"]`) {
		t.Errorf("a range that may not be read is to be listed, without events: %s", got)
	}
}

func TestRateLimit(t *testing.T) {
	n := startNode(t)
	nc := must.In(t).Get(n.bus.Service())
	var limited atomic.Pointer[kvpb.AuthStatusResponse]
	must.In(t).Get(nc.Subscribe(natsbus.As("*")+api.SubjectRange, func(m *nats.Msg) { _ = m.Respond(nil) }))
	must.In(t).Get(nc.Subscribe(natsbus.As("*")+api.SubjectAuthStatus, func(m *nats.Msg) {
		status := proto.CloneOf(limited.Load())
		if principal, _ := natsbus.Sender(m.Subject); principal != status.User {
			status.Limits = nil
		}
		_ = m.Respond(must.In(t).Get(proto.Marshal(status)))
	}))
	start(t, n, "watch-1", 0)
	throttled := func(nc *nats.Conn, subject string) bool {
		m, err := nc.Request(subject, nil, time.Second)
		return err == nil && m.Header.Get(api.HeaderRetryAfter) != ""
	}
	users := []string{"alice", "bob"}
	for i, subject := range []string{api.SubjectHistory, api.SubjectSync} {
		limited.Store(&kvpb.AuthStatusResponse{User: users[i], AuthRevision: uint64(7 + i), Limits: &kvpb.Limits{Rate: 1}})
		n.mu.Lock()
		n.users = uint64(7 + i)
		n.mu.Unlock()
		n.commit("/a")
		runaway, other := connect.NATS(t, n.bus.URL(), nats.UserInfo(users[i], "")), connect.NATS(t, n.bus.URL(), nats.UserInfo(users[1-i], ""))
		waittest.Until(t, "a loop of "+subject+" is refused", func() bool { return throttled(runaway, subject) })
		for range 20 {
			if throttled(other, subject) {
				t.Fatalf("%s is throttled without a limit", users[1-i])
			}
		}
	}
}
