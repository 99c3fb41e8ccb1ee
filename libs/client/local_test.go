package client

import (
	"context"
	"maps"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// here is a node that answers nothing, and keeps what it was asked.
type here struct {
	asked []*nats.Msg
	were  []nats.Header // at that time
}

func (*here) InProcessConn() (net.Conn, error) { return nil, net.ErrClosed }

func (h *here) Answer(_ context.Context, m *nats.Msg, timeout <-chan time.Time) (*nats.Msg, error) {
	h.asked, h.were = append(h.asked, m), append(h.were, maps.Clone(m.Header))
	<-timeout
	return nil, context.DeadlineExceeded
}

// What a node was handed stays as it was: it may read it when the next attempt is under way.
func TestHandedRequestsStay(t *testing.T) {
	h := &here{}
	c := &Client{node: h}
	r := request{subject: "kv.put.a", header: nats.Header{api.HeaderMsgID: {"1"}}}
	waits := []time.Duration{2 * time.Millisecond, 5 * time.Millisecond}
	for _, patience := range waits {
		if _, err := c.hand(t.Context(), r, patience); err != context.DeadlineExceeded {
			t.Fatal(err)
		}
	}
	for i, m := range h.asked {
		if !reflect.DeepEqual(m.Header, h.were[i]) || m.Header.Get(api.HeaderTimeout) != waits[i].String() || m.Header.Get(api.HeaderMsgID) != "1" {
			t.Errorf("attempt %d was %v, and is %v", i+1, h.were[i], m.Header)
		}
	}
}
