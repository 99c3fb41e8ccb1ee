package natskv

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// fullNode accepts the first step of a bucket's deletion, and has no space for the second.
type fullNode struct {
	*fakeNode
	deletesAtOnce bool // as from cluster version 4 on
}

func (n fullNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	var step kvpb.BucketDeleteRequest
	fail := func(e *api.Error) { done(&nats.Msg{Header: e.Header(), Data: e.Body()}) }
	switch {
	case m.Subject == api.SubjectBucketInfo && n.deletesAtOnce:
		fail(api.Errorf(api.KindNotFound, "no such bucket"))
	case m.Subject == api.SubjectBucketInfo:
		done(&nats.Msg{})
	case m.Subject != api.SubjectBucketDelete:
		return n.fakeNode.Submit(principal, m, done)
	case proto.Unmarshal(m.Data, &step) != nil || len(step.From) > 0:
		fail(api.Errorf(api.KindNoSpace, "the disk is full"))
	default:
		body, _ := proto.Marshal(&kvpb.BucketPurgeResponse{Next: []byte("/b/next")})
		done(&nats.Msg{Data: body})
	}
	return true
}

func TestDeletionReportsWhetherTheBucketIsGone(t *testing.T) {
	for want, atOnce := range map[string]bool{`"success":true`: true, "the disk is full": false} {
		nc := serveNode(t, fullNode{&fakeNode{feeds: make(chan func(*nats.Msg), 1000)}, atOnce}, NewMetrics())
		if reply := string(ask(t, nc, "$JS.API.STREAM.DELETE.KV_b", "").Data); !strings.Contains(reply, want) {
			t.Errorf("the reply is %s, want %s", reply, want)
		}
	}
}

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
	if len(n.script) > 0 {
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
	node := scriptedNode{&fakeNode{feeds: make(chan func(*nats.Msg), 1000)}, make(chan *api.Error, 2)}
	nc, throttled := serveNode(t, node, NewMetrics()), &api.Error{Kind: api.KindOverloaded, RetryAfter: time.Millisecond}
	for _, c := range []struct {
		operation, body string
		script          []*api.Error
		want            string
	}{
		{"PURGE", "", []*api.Error{throttled}, `"code":429`},
		{"PURGE", "", []*api.Error{nil, throttled}, `"success":true`},
		{"DELETE", "", []*api.Error{nil, throttled}, `"success":true`},
		{"CREATE", `{"name":"KV_b","subjects":["$KV.b.>"],"max_msgs_per_subject":1,"max_bytes":9,"discard":"new"}`,
			[]*api.Error{api.Errorf(api.KindBadRequest, "the body has fields that this version of BucketSetRequest does not know")}, "unavailable"},
	} {
		for _, e := range c.script {
			node.script <- e
		}
		if reply := string(ask(t, nc, "$JS.API.STREAM."+c.operation+".KV_b", c.body).Data); !strings.Contains(reply, c.want) {
			t.Fatalf("%s: the reply is %s, want %s", c.operation, reply, c.want)
		}
	}
}

// endlessNode has no space for bulk steps, and a bucket whose deletion never ends.
type endlessNode struct{ *fakeNode }

func (endlessNode) ClusterVersion() uint32 { return roster.Version8 }

func (n endlessNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	var step kvpb.BucketDeleteRequest
	switch e := api.Errorf(api.KindNoSpace, "the disk is full"); {
	case m.Subject == api.SubjectFeed:
		return n.fakeNode.Submit(principal, m, done)
	case m.Subject != api.SubjectBucketDelete || proto.Unmarshal(m.Data, &step) != nil || step.Bulk:
		done(&nats.Msg{Header: e.Header(), Data: e.Body()})
	case len(step.From) == 0: // the second step gets no answer
		body, _ := proto.Marshal(&kvpb.BucketPurgeResponse{Purged: awaitedKeys + 1, Next: []byte("/b/next")})
		done(&nats.Msg{Data: body})
	}
	return true
}

func TestLongDeletionIsAnsweredBeforeItsEnd(t *testing.T) {
	t.Parallel()
	nc := serveNode(t, endlessNode{&fakeNode{feeds: make(chan func(*nats.Msg), 1000)}}, NewMetrics())
	if reply := string(ask(t, nc, "$JS.API.STREAM.DELETE.KV_b", "").Data); !strings.Contains(reply, `"success":true`) {
		t.Error(reply)
	}
}

// purgingNode has a bucket of 100 keys, whose purge in the background passes one adopted key and never ends.
type purgingNode struct{ endlessNode }

func (n purgingNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	var ask kvpb.BucketPurgeRequest
	if m.Subject != api.SubjectBucketPurge || proto.Unmarshal(m.Data, &ask) != nil {
		return n.endlessNode.Submit(principal, m, done)
	}
	steps := map[string]*kvpb.BucketPurgeResponse{
		"":    {Purged: 100, Next: []byte("/b/"), Background: ask.Background},
		"/b/": {Purged: 10, Adopted: 1, Next: []byte("/b/next")},
	}
	if step := steps[string(ask.From)]; step != nil {
		body, _ := proto.Marshal(step)
		done(&nats.Msg{Data: body})
	}
	return true
}

func TestLongPurgeIsAnsweredBeforeItsEnd(t *testing.T) {
	t.Parallel()
	nc := serveNode(t, purgingNode{endlessNode{&fakeNode{feeds: make(chan func(*nats.Msg), 1000)}}}, NewMetrics())
	if reply := string(ask(t, nc, "$JS.API.STREAM.PURGE.KV_b", "").Data); !strings.Contains(reply, `"purged":99`) {
		t.Error(reply)
	}
}
