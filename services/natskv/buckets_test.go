package natskv

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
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
