package natskv

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// laggingNode knows of no right. Its linearizable requests fail with refusal, if there is one.
type laggingNode struct {
	*fakeNode
	metrics *Metrics
	refusal atomic.Pointer[api.Error]
	slots   atomic.Int64 // consumers at the last refusal
}

func (n *laggingNode) MayRead(string, []byte, []byte) error {
	return api.Errorf(api.KindPermissionDenied, "not yet")
}

func (n *laggingNode) BucketID(string) (uint64, int64) { return 0, 0 }

func (n *laggingNode) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	e := n.refusal.Load()
	if e == nil || m.Subject == api.SubjectFeed {
		return n.fakeNode.Submit(principal, m, done)
	}
	n.slots.Store(n.metrics.consumers.Consumers.Load())
	done(&nats.Msg{Header: e.Header(), Data: e.Body()})
	return true
}

func serveLagging(t *testing.T, refusal *api.Error) (*laggingNode, *nats.Conn) {
	node := &laggingNode{fakeNode: &fakeNode{feeds: make(chan func(*nats.Msg), 1000)}, metrics: NewMetrics()}
	node.put("a", 1)
	node.refusal.Store(refusal)
	return node, serveNode(t, node, node.metrics)
}

func TestConsumerIsAuthorizedBeforeItTakesASlot(t *testing.T) {
	node, nc := serveLagging(t, api.Errorf(api.KindPermissionDenied, "may not read"))
	m := ask(t, nc, "$JS.API.CONSUMER.CREATE.KV_b.c", `{"stream_name":"KV_b","config":{}}`)
	if !strings.Contains(string(m.Data), "may not read") || node.slots.Load() != 0 {
		t.Errorf("%s, with %d consumers", m.Data, node.slots.Load())
	}
	node.refusal.Store(nil) // granted, but not applied on this node
	createPull(t, nc, "c", "")
	expectPulls(t, nc, "c", "a:0")
}

// A malformed write is refused before it is authorized, so its error must not depend on the bucket.
func TestBadWriteRevealsNoSettings(t *testing.T) {
	for text, disabled := range map[string]bool{"out of range": false, `the bucket "b" ` + ttlNotAllowed: true} {
		_, nc := serveLagging(t, api.Errorf(api.KindBadRequest, "%s", text))
		m, err := nc.RequestMsg(&nats.Msg{Subject: "$KV.b.a", Header: nats.Header{"Nats-TTL": {"5s"}}}, patience)
		if err != nil || strings.Contains(string(m.Data), "TTL is disabled") != disabled {
			t.Errorf("%s: %v, %v", text, m, err)
		}
	}
}
