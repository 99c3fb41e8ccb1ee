package natskv

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// purgingNode hands the steps of purges to the test.
type purgingNode struct {
	*fakeNode
	steps chan purgeStep
}

type purgeStep struct {
	*kvpb.BucketPurgeRequest
	done func(*nats.Msg)
}

func (n purgingNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	switch m.Subject {
	case api.SubjectBucketList:
		done(&nats.Msg{Data: must.OrPanic(proto.Marshal(&kvpb.BucketListResponse{Revision: n.Revision()}))})
	case api.SubjectBucketWrite:
		done(&nats.Msg{Data: must.OrPanic(proto.Marshal(&kvpb.BucketWriteResponse{Revision: n.Revision()}))})
	case api.SubjectBucketPurge:
		step := purgeStep{new(kvpb.BucketPurgeRequest), done}
		_ = proto.Unmarshal(m.Data, step.BucketPurgeRequest) // the test checks the fields
		n.steps <- step
	default:
		return n.fakeNode.Submit(principal, m, done)
	}
	return true
}

func (s purgeStep) finish() { s.done(new(nats.Msg)) }

func (s purgeStep) refuse() {
	e := api.Errorf(api.KindUnavailable, `a deletion or purge of the bucket "b" is still removing keys: try again. If this lasts, run kvorum status`)
	s.done(&nats.Msg{Header: e.Header(), Data: e.Body()})
}

// servePurges starts a service whose store is at revision 7. Its replies to send arrive at the subscription.
func servePurges(t *testing.T) (node purgingNode, send func(*nats.Msg), replies *nats.Subscription) {
	t.Helper()
	node = purgingNode{&fakeNode{revision: 7, feeds: make(chan func(*nats.Msg), 1000)}, make(chan purgeStep, 10)}
	nc := serveNode(t, node, NewMetrics())
	replies = must.In(t).Get(nc.SubscribeSync(nats.NewInbox()))
	return node, func(m *nats.Msg) {
		m.Reply = replies.Subject
		must.OK(t, nc.PublishMsg(m))
	}, replies
}

func purgeRequest(body string) *nats.Msg {
	return &nats.Msg{Subject: "$JS.API.STREAM.PURGE.KV_b", Data: []byte(body)}
}

func mustSucceed(t *testing.T, replies *nats.Subscription) {
	t.Helper()
	if reply := string(must.In(t).Get(replies.NextMsg(patience)).Data); strings.Contains(reply, `"error"`) {
		t.Fatalf("the reply is %s", reply)
	}
}

func TestWaitingPurgeSparesWhatIsWrittenAfterItsArrival(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		body   string
		before int64
	}{
		"without seq":         {`{"filter":"$KV.b.*"}`, 8},
		"with an earlier seq": {`{"filter":"$KV.b.*","seq":5}`, 5},
		"with a later seq":    {`{"filter":"$KV.b.*","seq":100}`, 8},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node, send, replies := servePurges(t)
			send(purgeRequest(c.body))
			first := <-node.steps
			node.put("later", 9)
			first.refuse()
			(<-node.steps).refuse()
			third := <-node.steps
			must.Equal(t, third.Before, c.before)
			third.finish()
			mustSucceed(t, replies)
		})
	}
}

func TestPurgesOfABucketWaitForEachOther(t *testing.T) {
	t.Parallel()
	node, send, replies := servePurges(t)
	send(purgeRequest(`{"filter":"$KV.b.*.running"}`))
	running := <-node.steps
	send(purgeRequest(`{"filter":"$KV.b.*.waiting"}`))
	(<-node.steps).refuse()
	running.finish()
	mustSucceed(t, replies)

	repeated := <-node.steps
	must.Equal(t, string(repeated.Filter), "/b/*/waiting")
	repeated.finish()
	mustSucceed(t, replies)
}

// After a change of the leader, the outcome of an attempt can be unknown.
func TestWaitingPurgeRepeatsAnAttemptThatTimedOut(t *testing.T) {
	t.Parallel()
	node, send, replies := servePurges(t)
	send(purgeRequest(`{"filter":"$KV.b.*"}`))
	(<-node.steps).refuse()
	timeout := api.Errorf(api.KindTimeout, "the leader has changed")
	(<-node.steps).done(&nats.Msg{Header: timeout.Header(), Data: timeout.Body()})
	go func() { (<-node.steps).finish() }()
	mustSucceed(t, replies)
}

func TestRollupWaitsForAnotherPurge(t *testing.T) {
	t.Parallel()
	node, send, replies := servePurges(t)
	send(&nats.Msg{Subject: "$KV.b.*", Header: nats.Header{"KV-Operation": {"PURGE"}, "Nats-Rollup": {"sub"}}})
	(<-node.steps).finish() // the check of the permission
	(<-node.steps).refuse()
	repeated := <-node.steps
	must.Equal(t, repeated.Before, 7) // the revision of the marker
	repeated.finish()
	mustSucceed(t, replies)
}
