package limits

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The principals of the users.
const app, admin = "1", "2"

type fixture struct {
	*Ledger
	now         *mvcc.Published
	connections []natsbus.Traffic
	silent      []uint64 // connections that do not answer
	checking    bool     // a check of them has not ended
}

func newFixture(l *kvpb.Limits) *fixture {
	f := new(fixture)
	f.limit(l)
	f.Ledger = NewLedger("n", func() *mvcc.Published { return f.now }, fakeBus{f})
	return f
}

func (f *fixture) limit(l *kvpb.Limits) {
	s := auth.NewState()
	s.Settings.Enabled = true
	s.Users["app"] = &command.AuthUser{Id: 1, Name: "app", Limits: l}
	s.Users["admin"] = &command.AuthUser{Id: 2, Name: "admin", Limits: l, Roles: []string{auth.Root}}
	f.now = &mvcc.Published{Auth: s, Judge: auth.NewView(s)}
}

type fakeBus struct{ *fixture }

func (b fakeBus) Traffic(bool) []natsbus.Traffic { return slices.Clone(b.connections) }

func (b fakeBus) TrafficOf(match func(string) bool, _ bool) map[string][]natsbus.Traffic {
	all := map[string][]natsbus.Traffic{}
	for _, c := range b.connections {
		if match(c.Principal) {
			all[c.Principal] = append(all[c.Principal], c)
		}
	}
	return all
}

func (b fakeBus) Disconnect(id uint64) {
	b.connections = slices.DeleteFunc(b.connections, func(c natsbus.Traffic) bool { return c.ID == id })
}

func (b fakeBus) CheckSilence(string) natsbus.SilenceCheck { return b }
func (b fakeBus) Silent() []uint64                         { return b.silent }
func (b fakeBus) Done() bool                               { return !b.checking }

func (f *fixture) watches() int64 {
	_, watches := f.Held(app)
	return watches
}

func (f *fixture) ids() (ids []uint64) {
	for _, c := range f.connections {
		ids = append(ids, c.ID)
	}
	return ids
}

// enforceTwice inspects the users as often as it takes to end an excess.
func (f *fixture) enforceTwice() {
	f.enforce()
	f.enforce()
}

func retryAfter(err error) time.Duration {
	var e *api.Error
	if errors.As(err, &e) && e.Kind == api.KindOverloaded {
		return e.RetryAfter
	}
	return 0
}

func TestRates(t *testing.T) {
	f, start := newFixture(&kvpb.Limits{Rate: 2, WriteRate: 1000}), time.Now()
	get, put := &kvpb.RangeRequest{}, &kvpb.PutRequest{}
	unlock, del := &kvpb.DeleteRangeRequest{Key: []byte("/lock/694d7a")}, &kvpb.DeleteRangeRequest{Key: []byte("/lock/x")}
	for i, step := range []struct {
		millis     int
		principal  string
		ask        proto.Message
		bytes      int
		waitMillis int
	}{
		{0, app, put, 2999, 0}, // more than a second's worth
		{0, app, put, 1, 2000},
		{0, app, get, 0, 0},
		{0, app, get, 0, 500},
		{0, app, del, 9, 2000},
		{0, app, unlock, 9, 0}, {0, app, unlock, 9, 0}, {0, app, unlock, 9, 500},
		{0, app, &kvpb.LeaseKeepAliveRequest{}, 0, 0}, {0, app, &kvpb.LeaseRevokeRequest{}, 9, 0}, {0, app, &kvpb.UnlockRequest{}, 9, 0},
		{0, app, &kvpb.AuthChangeRequest{}, 0, 500},
		{0, admin, get, 0, 0}, {0, admin, get, 0, 0}, {0, admin, get, 0, 500}, {0, admin, &kvpb.AuthChangeRequest{}, 0, 0},
		{500, app, get, 0, 0},
		{2001, app, put, 1, 0},
		{60_000, app, get, 0, 0}, {60_000, app, get, 0, 0}, {60_000, app, get, 0, 500},
	} {
		_, err := f.Admit(step.principal, step.ask, step.bytes, start.Add(time.Duration(step.millis)*time.Millisecond), time.Minute)
		if got := retryAfter(err).Round(time.Millisecond); got != time.Duration(step.waitMillis)*time.Millisecond {
			t.Errorf("step %d: %v, wait %v, want %d ms", i, err, got, step.waitMillis)
		}
	}
	now := start.Add(time.Minute)
	f.limit(&kvpb.Limits{Rate: 2, WriteRate: 1000})
	if _, err := f.Admit(app, get, 0, now, time.Minute); err == nil {
		t.Error("another change of users has filled the bucket")
	}
	f.limit(nil)
	must.Equal(t, must.In(t).Get(f.Admit(app, get, 0, now, time.Minute)), 0)
}

func TestRequestsOverTheRateWaitForTheirTurn(t *testing.T) {
	f, now, get := newFixture(&kvpb.Limits{Rate: 10}), time.Now(), &kvpb.RangeRequest{}
	turn := func(ask proto.Message, timeout time.Duration) string {
		wait, err := f.Admit(app, ask, 0, now, timeout)
		return fmt.Sprint("wait ", wait.Round(time.Millisecond), ", retry after ", retryAfter(err).Round(time.Millisecond))
	}
	for range 10 {
		must.Equal(t, turn(get, time.Minute), "wait 0s, retry after 0s")
	}
	must.Equal(t, turn(get, 150*time.Millisecond), "wait 0s, retry after 100ms")
	must.Equal(t, turn(get, time.Minute), "wait 100ms, retry after 0s")
	must.Equal(t, turn(get, time.Minute), "wait 200ms, retry after 0s")
	must.Equal(t, turn(get, time.Minute), "wait 0s, retry after 300ms")
	must.Equal(t, turn(get, time.Minute), "wait 0s, retry after 300ms")
	must.Equal(t, turn(&kvpb.LeaseKeepAliveRequest{}, time.Minute), "wait 0s, retry after 0s")
}

func TestCountingAllocatesNothing(t *testing.T) {
	f, put, now := newFixture(nil), &kvpb.PutRequest{}, time.Now()
	if n := testing.AllocsPerRun(100, func() {
		_, _ = f.Admit(app, put, 10, now, time.Minute)
		f.Count(Answered{Principal: app, Ask: put}, func() string { return fmt.Sprint("unused", now) })
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestLoweredLimits(t *testing.T) {
	f := newFixture(nil)
	for id, watches := range []int64{1, 9, 1, 1} {
		f.connections = append(f.connections, natsbus.Traffic{ID: uint64(id), Principal: app, Watches: watches})
	}
	var ended []int
	for i := range 4 {
		must.In(t).Get(f.AdmitConsumer(app, "c", func(error) { ended = append(ended, i) }))
	}
	if f.enforce() {
		t.Error("it keeps looking although there are no limits")
	}
	f.limit(&kvpb.Limits{Connections: 3, Watches: 4})
	f.enforceTwice()
	if len(f.connections) != 2 || f.connections[1].ID != 2 || !slices.Equal(ended, []int{3, 2}) {
		t.Errorf("connections %v are left, and consumers %v have ended", f.connections, ended)
	}
	if _, err := f.AdmitConsumer(app, "c", nil); retryAfter(err) == 0 || f.watches() != 4 {
		t.Errorf("a consumer beside %d watches: %v", f.watches(), err)
	}
	f.connections = append(f.connections, natsbus.Traffic{ID: 9, Principal: app, Leaf: true, Watches: 100})
	f.enforceTwice()
	if len(f.connections) != 3 || len(ended) != 2 {
		t.Errorf("with a leaf link, connections %v are left, and consumers %v have ended", f.connections, ended)
	}
	if !f.AdmitConnection(app, 2) || f.AdmitConnection(app, 3) {
		t.Error("the limit of connections is not 3")
	}
}

// The connection that has exceeded the limit is closed, although others have more watches.
func TestNewcomerIsRefused(t *testing.T) {
	f := newFixture(&kvpb.Limits{Watches: 8})
	f.connections = []natsbus.Traffic{{ID: 1, Principal: app}, {ID: 2, Principal: app, Watches: 5}}
	for range 3 {
		must.In(t).Get(f.AdmitConsumer(app, "c", func(error) { t.Error("a consumer has ended") }))
	}
	f.enforce()
	f.connections[0].Watches++
	f.enforceTwice()
	if !slices.Equal(f.ids(), []uint64{2}) {
		t.Errorf("the connections %v are left", f.ids())
	}
}

// A client has reconnected, and the node still has its old connection.
func TestDeadConnectionsDoNotCount(t *testing.T) {
	f := newFixture(&kvpb.Limits{Connections: 1, Watches: 4})
	f.connections = []natsbus.Traffic{{ID: 1, Principal: app, Watches: 3}}
	f.enforce()
	f.connections = append(f.connections, natsbus.Traffic{ID: 2, Principal: app, Watches: 3})
	f.silent, f.checking = []uint64{1}, true
	f.enforceTwice()
	if len(f.connections) != 2 || f.watches() != 3 {
		t.Errorf("during the check, the connections %v are left, with %d watches", f.ids(), f.watches())
	}
	f.connections, f.silent, f.checking = f.connections[1:], nil, false
	f.enforceTwice()
	if !slices.Equal(f.ids(), []uint64{2}) {
		t.Errorf("after the check, the connections %v are left", f.ids())
	}
}

func TestAdministratorCanVisit(t *testing.T) {
	f := newFixture(&kvpb.Limits{Connections: 1})
	if !f.AdmitConnection(admin, 1) {
		t.Error("an administrator at its limit is refused")
	}
	f.connections = []natsbus.Traffic{{ID: 1, Principal: admin}, {ID: 2, Principal: admin}, {ID: 3, Principal: admin, Start: time.Now().Add(time.Hour)}}
	f.enforceTwice()
	if !slices.Equal(f.ids(), []uint64{1, 3}) {
		t.Errorf("the connections %v are left", f.ids())
	}
}

// The leader answers a batch whose connection is on another node.
func TestMerge(t *testing.T) {
	leader, follower := newFixture(nil), newFixture(nil)
	follower.connections = []natsbus.Traffic{
		{ID: 1, Principal: admin, Inboxes: []string{"_INBOX.a.*"}}, {ID: 2, Principal: app, Inboxes: []string{"_INBOX.a.*"}}, {ID: 3, Principal: auth.Gateway},
	}
	samples := []Sample{
		follower.measure(func() {
			follower.connections[0].Messages, follower.connections[1].Messages, follower.connections[2].Messages = 0, 1, 1<<40
		}),
		leader.measure(func() {
			leader.Count(Answered{Principal: app, Err: api.Errorf(api.KindPermissionDenied, "no")}, func() string { return "_INBOX.a" })
		}),
	}
	resp := leader.Merge(&kvpb.ClientsRequest{}, samples)
	var order []string
	for _, c := range resp.Connections {
		order = append(order, fmt.Sprintf("%s %s %v", c.Id, c.User, c.Usage.Refusals > 0))
	}
	if want := []string{"n:2 app true", "n:1 admin false", "n:3 (gateway) false"}; !slices.Equal(order, want) || resp.Users[0].Name != "app" {
		t.Errorf("connections %q, want %q; users %v", order, want, resp.Users)
	}
}

// A stock client's requests do not name their connection. Its refusals are counted for it if no other can have had them.
func TestRefusalsWithoutASender(t *testing.T) {
	for _, otherRequests := range []int64{0, 1 << 30} {
		f := newFixture(nil)
		f.connections = []natsbus.Traffic{{ID: 1, Principal: app}, {ID: 2, Principal: app}, {ID: 3, Principal: admin}}
		sample := f.measure(func() {
			f.connections[0].Messages, f.connections[1].Messages, f.connections[2].Messages = 1<<31, otherRequests, 1<<20
			f.Count(Answered{Principal: app, Err: api.Errorf(api.KindOverloaded, "no")}, func() string { return "" })
		})
		for _, c := range f.Merge(&kvpb.ClientsRequest{}, []Sample{sample}).Connections {
			must.Equal(t, c.Usage.Refusals > 0, c.Id == "n:1" && otherRequests == 0)
		}
	}
}

func TestMergePrefersTrustedAndNewerReports(t *testing.T) {
	sample := func(user string, trusted bool, age time.Duration) Sample {
		ask := &kvpb.GatewayRequest{Id: "g.etcd", Connections: []*kvpb.ConnectionUsage{{Id: "g.etcd:1", User: user}}}
		return Sample{Gateways: []gatewayReport{{Report: ask, Trusted: trusted, Age: age}}}
	}
	best, older, untrusted := sample("best", true, time.Second), sample("older", true, 2*time.Second), sample("untrusted", false, 0)
	for _, samples := range [][]Sample{{best, older, untrusted}, {untrusted, older, best}} {
		got := newFixture(nil).Merge(&kvpb.ClientsRequest{}, samples).Connections
		if len(got) != 1 || got[0].User != "best" {
			t.Errorf("the connections are %v, want only that of the newest trusted report", got)
		}
	}
}

func TestGatewayReports(t *testing.T) {
	f := newFixture(nil)
	report := func(id string) *kvpb.GatewayRequest {
		return &kvpb.GatewayRequest{Id: id, Connections: []*kvpb.ConnectionUsage{{Id: id + ":1", User: "admin"}}}
	}
	must.In(t).Get(f.Report(auth.Gateway, report("real.etcd")))
	if _, err := f.Report(app, report("real.etcd")); err == nil {
		t.Error("a user has replaced the report of a gateway")
	}
	for i := range perUserMax + 1 {
		if _, err := f.Report(app, report(fmt.Sprint(i, ".etcd"))); (err == nil) != (i < perUserMax) {
			t.Errorf("report %d of a user: %v", i, err)
		}
	}
	if got := f.Merge(&kvpb.ClientsRequest{User: "admin"}, []Sample{f.measure(func() {})}).Connections; len(got) > 1 {
		t.Errorf("a user has blamed another: %v", got)
	}
	if err := f.Disconnect(context.Background(), "none.etcd:1"); api.KindOf(err) != api.KindNotFound {
		t.Errorf("a connection of an unknown gateway: %v", err)
	}
	if left := f.gateways.current(time.Now().Add(2 * reportKept)); len(left) > 0 {
		t.Errorf("%d reports have not expired", len(left))
	}
}
