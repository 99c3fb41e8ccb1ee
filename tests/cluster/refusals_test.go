package cluster

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// probe is a request whose handler would wait, or would fail because of the data.
type probe struct{ subject, body, header, value string }

var probes = []probe{
	{api.SubjectGet + "a.x", "", api.HeaderAtRevision, "1"},
	{api.SubjectRange, `{"key":"/a/x","revision":1000000}`, "", ""},
	{api.SubjectRange, `{"key":"/a/x","serializable":true,"min_revision":1000000}`, "", ""},
	{api.SubjectTxn, `{"then":[{"get":{"key":"/a/x","revision":1}}]}`, "", ""},
	{api.SubjectPut + "a.x", "v", api.HeaderLease, "0000000000000007"},
	{api.SubjectPut + "a.x", "v", api.HeaderIfRevision, "0"},
	{api.SubjectHistory + ".a", `{"since":"1"}`, "", ""},
	{api.SubjectObserve, `{"name":"/a/job","wait":"60s"}`, "", ""},
	{api.SubjectLock + "a.job", `{"ttl":"60s","wait":"60s"}`, "", ""},
	{api.SubjectAuthList, `{"user":"later"}`, "", ""},
	{api.SubjectAuthChange, `{"changes":[{"add_user":{"name":"later","password":"x"}}]}`, "", ""},
}

// outcome returns the kind and the text of a request's error. It repeats what a change of the
// leader has interrupted.
func (p probe) outcome(t *testing.T, nc *nats.Conn, msgID string) (api.Kind, string) {
	t.Helper()
	ask := &nats.Msg{Subject: p.subject, Data: []byte(p.body), Header: nats.Header{}}
	if p.header != "" {
		ask.Header.Set(p.header, p.value)
	}
	if msgID != "" {
		ask.Header.Set(api.HeaderMsgID, msgID)
	}
	for attempt := 1; ; attempt++ {
		m, err := nc.RequestMsg(ask, 2*time.Minute)
		if err != nil {
			t.Fatalf("%v: %v", p, err)
		}
		e := api.ParseError(m.Header, m.Data)
		if e == nil {
			return "", ""
		}
		if !e.Kind.Retryable() || attempt == 10 {
			return e.Kind, e.Message
		}
	}
}

// A user without a role gets the same refusal for every operation, whether or not the keys, the
// bucket, the lease, the lock and the history that it asks about exist.
func TestRefusalsRevealNothing(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Nodes: 1, Fanouts: 1})
	ctx, root, nobody := bounded(t), clientAs(t, c, 0, "root"), clientAs(t, c, 0, "nobody").Conn()
	all := probes
	for _, subject := range natsbus.Operations {
		switch op := everyOperation[subject]; subject {
		case api.SubjectLeaseRevoke, api.SubjectLeaseKeepAlive, api.SubjectLeaseInfo: // the rights to a lease are those to its keys
		default:
			if op.may != "" && op.may != "anybody" {
				all = append(all, probe{subject: subject + op.key, body: op.body})
			}
		}
	}
	refusals := func(round string) (texts []string) {
		for i, p := range all {
			for _, msgID := range []string{"", fmt.Sprint(round, i)} {
				kind, text := p.outcome(t, nobody, msgID)
				texts = append(texts, text)
				if kind != api.KindPermissionDenied {
					t.Errorf("%v: %s: %s", p, kind, text)
				}
			}
		}
		return texts
	}
	byRoot := func(requests ...probe) {
		for _, p := range requests {
			if kind, text := p.outcome(t, root.Conn(), ""); kind != "" {
				t.Fatalf("%v: %s", p, text)
			}
		}
	}
	byRoot(probe{subject: api.SubjectDelete + "a.x"})
	before := refusals("before")
	byRoot(probe{subject: api.SubjectBucketSet, body: `{"name":"a"}`}, probe{subject: api.SubjectBucketSet, body: `{"name":"b"}`},
		probe{subject: api.SubjectLeaseGrant, body: `{"id":"0000000000000007","ttl":"1h"}`},
		probe{api.SubjectPut + "a.x", "v", api.HeaderLease, "0000000000000007"},
		probe{subject: api.SubjectLock + "a.job", body: `{"ttl":"1h"}`},
		probe{subject: api.SubjectCompact, body: `{"revision":4}`})
	must.OK(t, must.Err(root.ChangeUsers(ctx, client.AddUser(&client.Login{Name: "later"}))))
	for i, text := range refusals("after") {
		if text != before[i] {
			t.Errorf("%v: the refusal depends on the data: %q, then %q", all[i/2], before[i], text)
		}
	}

	// Refused polls do not wait, or they would use up the node's 1024 slots.
	const polls = 1100
	for _, subject := range []string{api.SubjectFeed, api.SubjectFeedLeader} {
		replies, err := nobody.SubscribeSync(nobody.NewInbox())
		must.OK(t, err)
		for range polls {
			must.OK(t, nobody.PublishRequest(subject, replies.Subject, []byte(`{"after":"1","wait":"60s","key":"/quiet/","prefix":true}`)))
		}
		for range polls {
			m, err := replies.NextMsgWithContext(ctx)
			must.OK(t, err)
			if kind := api.Kind(m.Header.Get(api.HeaderError)); kind == api.KindOverloaded || kind == "" {
				t.Fatalf("%s: %s", subject, m.Data)
			}
		}
	}
}

// A follower that has not applied a grant yet does not refuse the user, and a write that took
// effect before its right was revoked is not reported as refused when it is repeated.
func TestRefusalsAreCurrent(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{})
	ctx := bounded(t)
	root := clientAs(t, c, 2, "root")
	for attempt := 1; !readAfterGrant(t, c, root); attempt++ {
		if attempt == 5 {
			t.Fatal("the follower has never answered all reads")
		}
		must.OK(t, must.Err(root.ChangeUsers(ctx, client.RevokeRole("nobody", "reader"))))
	}

	writer, put := clientAs(t, c, 2, "writer").Conn(), probe{subject: api.SubjectPut + "a.once"}
	put.outcome(t, writer, "once")
	must.OK(t, must.Err(root.ChangeUsers(ctx, client.RevokeRole("writer", "writer"))))
	for msgID, want := range map[string]api.Kind{"once": "", "another": api.KindPermissionDenied} {
		if kind, text := put.outcome(t, writer, msgID); kind != want {
			t.Errorf("message id %q after the revocation: %q %s", msgID, kind, text)
		}
	}
}

// readAfterGrant grants a role while a follower is stopped, and checks the reads that the follower finds
// when it continues. It reports false if one of them got no decision: a node that was stopped may send
// its clients elsewhere, or know no leader.
func readAfterGrant(t *testing.T, c *harness.Cluster, root *client.Client) (conclusive bool) {
	ctx := bounded(t)
	follower := 0
	if must.In(t).Get(root.Status(ctx)).Leader == c.Nodes[0].Name {
		follower = 1
	}
	nc := clientAs(t, c, follower, "nobody").Conn()
	replies := must.In(t).Get(nc.SubscribeSync(nc.NewInbox()))
	must.OK(t, nc.Flush())
	c.Nodes[follower].Signal(syscall.SIGSTOP)
	for range 20 { // entries to apply before the grant
		must.OK(t, must.Err(root.Put(ctx, "/a/x", make([]byte, 100_000))))
	}
	must.OK(t, must.Err(root.ChangeUsers(ctx, client.GrantRole("nobody", "reader"))))
	reads := []string{api.SubjectRange, api.SubjectVersions, api.SubjectRangeAt, api.SubjectLeader, api.SubjectFeed}
	for _, subject := range reads {
		must.OK(t, nc.PublishRequest(subject, replies.Subject, []byte(everyOperation[subject].body)))
	}
	c.Nodes[follower].Signal(syscall.SIGCONT)
	conclusive = true
	for range reads {
		m, err := replies.NextMsg(10 * time.Second)
		if err != nil {
			t.Log("a read got no answer: ", err)
			return false
		}
		kind := api.Kind(m.Header.Get(api.HeaderError))
		if kind == api.KindPermissionDenied {
			t.Errorf("after the grant: %s", m.Data)
		}
		if kind.Retryable() {
			t.Logf("a read got no decision: %s", m.Data)
			conclusive = false
		}
	}
	return conclusive
}
