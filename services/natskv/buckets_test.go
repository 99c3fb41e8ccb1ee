package natskv

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// scriptedNode answers with the errors of its script, and then succeeds. nil is a step that is not the last.
type scriptedNode struct {
	*fakeNode
	script chan *api.Error
}

func (n scriptedNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	if m.Subject == api.SubjectFeed {
		return n.fakeNode.Submit(principal, m, done)
	}
	reply := new(nats.Msg)
	if len(n.script) > 0 && m.Subject != api.SubjectBucketList { // a purge first reads the revision
		if e := <-n.script; e != nil {
			reply.Header, reply.Data = e.Header(), e.Body()
		} else {
			reply.Data, _ = proto.Marshal(&kvpb.BucketPurgeResponse{Next: []byte("/b/next")})
		}
	}
	done(reply)
	return true
}

func TestRefusalsOfBucketRequests(t *testing.T) {
	node := scriptedNode{&fakeNode{feeds: make(chan func(*nats.Msg), 1000)}, make(chan *api.Error, 3)}
	full := api.Errorf(api.KindNoSpace, "the disk is full") // first for a bulk step, then for a small one
	nc, throttled := serveNode(t, node, NewMetrics()), &api.Error{Kind: api.KindOverloaded, RetryAfter: time.Millisecond}
	for _, c := range []struct {
		operation, body string
		script          []*api.Error
		want            string
	}{
		{"PURGE", "", []*api.Error{throttled}, `"code":429`},
		{"PURGE", "", []*api.Error{nil, throttled}, `"success":true`},
		{"PURGE", "", []*api.Error{nil, full, full}, "not all entries are removed yet: the disk is full"},
		{"DELETE", "", []*api.Error{nil, throttled}, `"success":true`},
		{"DELETE", "", []*api.Error{nil, full, full}, "not all keys are removed yet: "},
	} {
		for _, e := range c.script {
			node.script <- e
		}
		if reply := string(ask(t, nc, "$JS.API.STREAM."+c.operation+".KV_b", c.body).Data); !strings.Contains(reply, c.want) {
			t.Fatalf("%s: the reply is %s, want %s", c.operation, reply, c.want)
		}
	}
}

// steppingNode has no space for bulk steps of a deletion. A deletion or purge of its bucket takes three steps, and
// each waits for the test. The bucket has 100,000 entries, and each step but the first passes an adopted key.
type steppingNode struct {
	*fakeNode
	steps chan func()
}

func (n steppingNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	var deletion kvpb.BucketDeleteRequest
	var purge kvpb.BucketPurgeRequest
	switch m.Subject {
	case api.SubjectBucketDelete:
		_ = proto.Unmarshal(m.Data, &deletion)
	case api.SubjectBucketPurge:
		_ = proto.Unmarshal(m.Data, &purge)
	default:
		return n.fakeNode.Submit(principal, m, done)
	}
	if e := api.Errorf(api.KindNoSpace, "the disk is full"); deletion.Bulk {
		done(&nats.Msg{Header: e.Header(), Data: e.Body()})
		return true
	}
	body, _ := proto.Marshal(map[string]*kvpb.BucketPurgeResponse{
		"":     {Purged: 100_000, Next: []byte("/b/1"), Background: purge.Background},
		"/b/1": {Purged: 10, Adopted: 1, Next: []byte("/b/2")},
		"/b/2": {Adopted: 1},
	}[string(deletion.From)+string(purge.From)])
	n.steps <- func() { done(&nats.Msg{Data: body}) }
	return true
}

func TestDeletionsAndPurgesAreAnsweredAfterTheirLastStep(t *testing.T) {
	for operation, want := range map[string]string{"DELETE": `"success":true`, "PURGE": `"purged":99998`} {
		node := steppingNode{&fakeNode{feeds: make(chan func(*nats.Msg), 1000)}, make(chan func(), 1)}
		nc := serveNode(t, node, NewMetrics())
		replies := must.In(t).Get(nc.SubscribeSync(nats.NewInbox()))
		must.OK(t, nc.PublishRequest("$JS.API.STREAM."+operation+".KV_b", replies.Subject, nil))
		for step := range 3 {
			finish := <-node.steps
			ask(t, nc, "$JS.API.UNKNOWN", "") // an earlier reply arrives before this one
			if n, _, _ := replies.Pending(); n > 0 {
				t.Fatalf("%s is answered before step %d", operation, step)
			}
			finish()
		}
		if reply := string(must.In(t).Get(replies.NextMsg(time.Minute)).Data); !strings.Contains(reply, want) {
			t.Errorf("%s: the reply is %s, want %s", operation, reply, want)
		}
	}
}
