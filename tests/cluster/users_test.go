package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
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
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// clientAs connects a user to one node; every password is the name.
func clientAs(t *testing.T, c *harness.Cluster, node int, user string) *client.Client {
	t.Helper()
	return connect.Client(t, c.URLs[node], client.GivenServersOnly(), client.NATS(nats.UserInfo(user, user)))
}

// startWithUsers starts a cluster in which users count. A reader and a writer may do that
// below /a/ only, and both may use locks there.
func startWithUsers(t *testing.T, o harness.Options) *harness.Cluster {
	t.Helper()
	o.OwnUsers = true
	c := harness.Start(t, o)
	ctx := bounded(t)
	cl := clientAs(t, c, 0, "root") // before there are users, everybody gets in, and this one after that
	must.OK(t, must.Err(cl.Put(ctx, "/a/x", []byte("a"))))
	must.OK(t, must.Err(cl.Put(ctx, "/b/x", []byte("b"))))
	c.EnableUsers(slices.Concat(harness.User("nobody", "nobody"),
		[]*client.AuthChange{client.AddRole("reader"), client.GrantSpan("reader", client.MayRead, client.Prefix("/a/"))}, harness.User("reader", "reader", "reader"),
		[]*client.AuthChange{client.AddRole("writer"), client.GrantSpan("writer", client.MayWrite, client.Prefix("/a/"))}, harness.User("writer", "writer", "writer"))...).Close()
	return c
}

// everyOperation has a request for each operation, about keys below /a/, and who may make it
// apart from root: those who may read, write, both together, or anybody who has logged in.
var everyOperation = map[string]struct{ key, body, may string }{
	api.SubjectGet:            {"a.x", "", "reader"},
	api.SubjectPut:            {"a.x", "value", "writer"},
	api.SubjectDelete:         {"a.none", "", "writer"},
	api.SubjectList:           {".a", "", "reader"},
	api.SubjectHistory:        {".a", "", "reader"},
	api.SubjectSync:           {".a", "", "reader"},
	api.SubjectRange:          {"", `{"key":"/a/","prefix":true}`, "reader"},
	api.SubjectTxn:            {"", `{"then":[{"put":{"key":"/a/x","value":"v"}}]}`, "writer"},
	api.SubjectDeleteRange:    {"", `{"key":"/a/none"}`, "writer"},
	api.SubjectFeed:           {"", `{"after":"1","key":"/a/","prefix":true}`, "reader"},
	api.SubjectFeedLeader:     {"", `{"after":"1","key":"/a/","prefix":true}`, "reader"},
	api.SubjectLeader:         {"", `{"name":"/a/job"}`, "reader"},
	api.SubjectObserve:        {"", `{"name":"/a/job","wait":"1ms"}`, "reader"},
	api.SubjectLock:           {"a.job", `{"ttl":"1s"}`, "root"}, // reads and writes
	api.SubjectUnlock:         {"a.job", `{"lease":"0000000000000007"}`, "root"},
	api.SubjectCampaign:       {"", `{"name":"/a/job","ttl":"1s"}`, "root"},
	api.SubjectProclaim:       {"", `{"name":"/a/job","lease":"0000000000000007","fence":1}`, "root"},
	api.SubjectResign:         {"", `{"name":"/a/job","lease":"0000000000000007"}`, "root"},
	api.SubjectBucketWrite:    {"", `{"key":"/a/x"}`, "writer"},
	api.SubjectBucketGet:      {"", `{"bucket":"a","key":"/a/x"}`, "reader"},
	api.SubjectBucketEntries:  {"", `{"bucket":"a"}`, "reader"},
	api.SubjectBucketInfo:     {"", `{"name":"b"}`, "root"}, // any right in the bucket will do: TestBucketRights
	api.SubjectBucketList:     {"", "", "anybody"},
	api.SubjectBucketSet:      {"", `{"name":"a"}`, "root"}, // these three read and write
	api.SubjectBucketPurge:    {"", `{"bucket":"a"}`, "root"},
	api.SubjectBucketDelete:   {"", `{"bucket":"a"}`, "root"},
	api.SubjectLeaseGrant:     {"", `{"ttl":"1s"}`, "anybody"},
	api.SubjectLeaseRevoke:    {"", `{"id":"0000000000000007"}`, "writer"},
	api.SubjectLeaseKeepAlive: {"", `{"ids":["0000000000000007"]}`, "writer"},
	api.SubjectLeaseInfo:      {"", `{"id":"0000000000000007","keys":true}`, "reader"},
	api.SubjectLeaseList:      {"", "", "root"},
	api.SubjectStatus:         {"", "", "anybody"},
	api.SubjectMemberList:     {"", "", "anybody"},
	api.SubjectAuthStatus:     {"", "", "anybody"},
	api.SubjectLogin:          {"", `{"name":"nobody","password":"nobody"}`, "anybody"},
	api.SubjectAuthList:       {"", "", "root"},
	api.SubjectAuthChange:     {"", `{"changes":[{"delete_role":{"name":"none"}}]}`, "root"},
	api.SubjectCompact:        {"", `{"revision":1}`, "root"},
	api.SubjectVersions:       {"", `{"key":"/a/","prefix":true}`, "reader"},
	api.SubjectRangeAt:        {"", `{"key":"/a/","prefix":true,"revision":1}`, "reader"},
	api.SubjectRetentionList:  {"", "", "root"},
	api.SubjectRetentionSet:   {"", `{"prefix":"/a/","versions":2}`, "root"},
	api.SubjectRetentionPurge: {"", `{"key":"/a/","prefix":true}`, "root"},
	api.SubjectSizes:          {"", `{"prefix":"/a/","depth":1}`, "reader"},
	api.SubjectQuotaList:      {"", "", "anybody"},
	api.SubjectQuotaSet:       {"", `{"prefix":"/q/","max_keys":2}`, "root"},
	api.SubjectMoveLeader:     {"", `{"to":"none"}`, "root"},
	api.SubjectBackup:         {"", "", "root"},
	api.SubjectDefragment:     {"node-1", "", "root"},
	api.SubjectClients:        {"", "", "root"},
	api.SubjectDisconnect:     {"", `{"id":"none:1"}`, "root"},
	api.SubjectGateway:        {"", `{"id":"a.etcd"}`, "anybody"},
	api.SubjectMemberAdd:      {"", `{"peer_address":"127.0.0.1:1","name":"n","incarnation":"0000000000000000"}`, ""}, // malformed for everybody
	api.SubjectMemberRemove:   {"", `{"name":"none"}`, "root"},
	api.SubjectMemberPromote:  {"", `{"name":"none"}`, "root"},
	api.SubjectMemberUpdate:   {"", `{"name":"none"}`, "root"},
	api.SubjectBatch:          {"", "", ""}, // its parts are requests of their own: TestNoWayAround
	api.SubjectBatchLeader:    {"", "", ""},
}

// Every operation is refused to whom it must be, at the leader and at a follower. A lease
// exists that has a key below /a/, and one more that nobody but root may touch.
func TestWhoMayDoWhat(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Fanouts: 1})
	ctx := bounded(t)
	root := clientAs(t, c, 0, "root")
	must.OK(t, must.Err(root.GrantLease(ctx, time.Hour, client.LeaseID(7))))
	status, err := root.Status(ctx)
	must.OK(t, err)
	leader := slices.IndexFunc(c.Nodes, func(p *harness.Process) bool { return p.Name == status.Leader })
	for _, at := range []int{leader, (leader + 1) % 3} {
		for _, user := range []string{"nobody", "reader", "writer", "root"} {
			nc := clientAs(t, c, at, user).Conn()
			for _, op := range natsbus.Operations {
				of, known := everyOperation[op]
				if !known {
					t.Errorf("who may do %s?", op)
					continue
				}
				if of.may == "" {
					continue
				}
				if _, err := root.Put(ctx, "/a/leased", nil, client.WithLease(7)); err != nil {
					if _, err = root.GrantLease(ctx, time.Hour, client.LeaseID(7)); err == nil {
						_, err = root.Put(ctx, "/a/leased", nil, client.WithLease(7))
					}
					must.OK(t, err)
				}
				may := user == "root" || of.may == user || of.may == "anybody"
				m, err := nc.Request(op+of.key, []byte(of.body), time.Minute)
				for n := 0; err == nil && !may && api.Kind(m.Header.Get(api.HeaderError)).Retryable() && n < 50; n++ { // no leader, perhaps
					m, err = nc.Request(op+of.key, []byte(of.body), time.Minute)
				}
				if err != nil {
					t.Fatalf("%s by %s: %v", op, user, err)
				}
				kind := api.Kind(m.Header.Get(api.HeaderError))
				if denied := kind == api.KindPermissionDenied; denied == may || kind == api.KindUnauthenticated {
					t.Errorf("%s by %s at %s: %s %s", op, user, c.Nodes[at].Name, kind, m.Data)
				}
			}
		}
	}
}

// What a client says of itself does not count.
func TestNoWayAround(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Fanouts: 1})
	ctx := bounded(t)
	token, _, err := clientAs(t, c, 0, "root").Token(ctx, "root", "root")
	must.OK(t, err)
	nc := clientAs(t, c, 0, "nobody").Conn()
	secret := func(m *nats.Msg, err error) bool {
		return err == nil && strings.Contains(string(m.Data), "b") && m.Header.Get(api.HeaderError) == ""
	}
	for name, ask := range map[string]*nats.Msg{
		"a token, which only gateways may show": {Subject: "kv.get.b.x", Header: nats.Header{api.HeaderToken: {token}}},
		"another's subject":                     {Subject: "kvas.1.kv.get.b.x"},
		"the nodes' subject":                    {Subject: "kvas.system.kv.get.b.x"},
		"a node's own subject":                  {Subject: natsbus.At("node-1") + "kvas.1.kv.get.b.x"},
		"an unknown operation":                  {Subject: "kv.kvas.1.kv.get.b.x"},
		"a header of the server's":              {Subject: "kv.get.b.x", Header: nats.Header{"Nats-Request-Info": {`{"acc":"1","user":"root"}`}}},
	} {
		if m, err := nc.RequestMsg(ask, time.Second); secret(m, err) {
			t.Errorf("%s lets a user read what it may not: %q", name, m.Data)
		}
	}
	parts := &kvpb.Batch{Parts: []*kvpb.BatchPart{
		{Subject: "kv.get.b.x"}, {Subject: "kvas.1.kv.get.b.x"}, {Subject: "kv.get.b.x", Headers: []string{api.HeaderToken, token}},
	}}
	body, err := proto.Marshal(parts)
	must.OK(t, err)
	m, err := nc.RequestMsg(&nats.Msg{Subject: api.SubjectBatch, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Data: body}, waittest.Timeout)
	answer := &kvpb.Batch{}
	if err != nil || proto.Unmarshal(m.Data, answer) != nil || len(answer.Parts) != len(parts.Parts) {
		t.Fatalf("%v, %v", m, err)
	}
	for i, p := range answer.Parts {
		if len(p.Header()[api.HeaderError]) == 0 {
			t.Errorf("part %d of a batch lets a user read what it may not: %q", i, p.Body)
		}
	}
}

// A right that is taken away ends what stands on it, and everything stays as it is when all
// nodes start again.
func TestRevoked(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Fanouts: 1})
	ctx := bounded(t)
	root, reader := clientAs(t, c, 0, "root"), clientAs(t, c, 1, "reader")
	watch, err := reader.Watch(ctx, client.Prefix("/a/"))
	must.OK(t, err)
	must.OK(t, must.Err(root.Put(ctx, "/a/x", []byte("seen"))))
	if r, err := watch.Next(ctx); err != nil || string(r.Events[0].KV.Value) != "seen" {
		t.Fatalf("the watch: %v, %v", r, err)
	}
	resp, err := root.ChangeUsers(ctx, client.RevokeRole("reader", "reader"))
	for n := 0; err == nil && len(resp.Behind) > 0 && n < 50; n++ { // until a later change tells that a busy node has it
		resp, err = root.ChangeUsers(ctx, client.AddRole(fmt.Sprint("later-", n)))
	}
	if err != nil || len(resp.Behind) > 0 {
		t.Fatalf("%v, %v", resp, err)
	}
	must.OK(t, must.Err(root.Put(ctx, "/a/x", []byte("hidden"))))
	if r, err := watch.Next(ctx); api.KindOf(err) != api.KindPermissionDenied {
		t.Errorf("the watch goes on after the right to read was taken away: %v, %v", r, err)
	}
	for i := range c.Nodes {
		if _, err := clientAs(t, c, i, "reader").Get(ctx, "/a/x", client.Serializable()); api.KindOf(err) != api.KindPermissionDenied {
			t.Errorf("at node %d: %v", i+1, err)
		}
	}
}

// Who waits for a lock, and loses the right to, is told so. Others wait on, until its lease
// has ended, since it may not even leave the queue.
func TestRevokedWhileWaiting(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{})
	ctx := bounded(t)
	root := clientAs(t, c, 0, "root")
	both := []*client.AuthChange{client.GrantRole("reader", "writer"), client.GrantRole("nobody", "reader"), client.GrantRole("nobody", "writer")}
	must.OK(t, must.Err(root.ChangeUsers(ctx, both...)))
	holder, err := root.NewSession(ctx)
	must.OK(t, err)
	held := client.NewMutex(holder, "/a/job")
	must.OK(t, must.Err(held.Lock(ctx)))
	outcome := map[string]chan error{"reader": make(chan error, 1), "nobody": make(chan error, 1)}
	for user, done := range outcome {
		s, err := clientAs(t, c, 1, user).NewSession(ctx)
		must.OK(t, err)
		go func() {
			_, err := client.NewMutex(s, "/a/job").Lock(ctx)
			done <- err
		}()
	}
	c.Until("two who wait", func(ctx context.Context) bool {
		r, err := root.Range(ctx, client.Prefix("/a/job/"))
		return err == nil && len(r.KVs) == 3
	})
	must.OK(t, must.Err(root.ChangeUsers(ctx, client.RevokeRole("reader", "writer"))))
	if err := <-outcome["reader"]; api.KindOf(err) != api.KindPermissionDenied {
		t.Errorf("who may not wait any more: %v", err)
	}
	must.OK(t, held.Unlock(ctx))
	if err := <-outcome["nobody"]; err != nil {
		t.Errorf("who may wait on: %v", err)
	}
}

// A node that joins, knowing the secret alone, knows the users as well, and so does one that
// rebuilds itself.
func TestUsersOnNewNodes(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Joiners: 1})
	c.Nodes[3].Start()
	c.Nodes[1].Terminate()
	remove(t, c.Nodes[1], "")
	c.Nodes[1].Start()
	for _, i := range []int{3, 1} {
		c.Until(c.Nodes[i].Name+" to let users in", func(ctx context.Context) bool {
			cl, err := client.Connect(ctx, c.URLs[i], client.GivenServersOnly(), client.NATS(nats.UserInfo("reader", "reader")))
			if err != nil {
				return false
			}
			defer cl.Close()
			_, err = cl.Get(ctx, "/b/x", client.Serializable())
			return api.KindOf(err) == api.KindPermissionDenied
		})
		if _, err := clientAs(t, c, i, "reader").Get(bounded(t), "/a/x"); err != nil {
			t.Errorf("%s: %v", c.Nodes[i].Name, err)
		}
		if cl, err := client.Connect(bounded(t), c.URLs[i], client.GivenServersOnly()); err == nil {
			t.Errorf("%s lets everybody in", c.Nodes[i].Name)
			cl.Close()
		}
	}
}
