package natskv

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const explicit = `,"ack_policy":"explicit","ack_wait":600000000000`

func expectUnacknowledged(t *testing.T, nc *nats.Conn, name, count string) {
	t.Helper()
	if m := ask(t, nc, "$JS.API.CONSUMER.INFO.KV_b."+name, ""); !strings.Contains(string(m.Data), `"num_ack_pending":`+count+",") {
		t.Fatalf("got %s, want %s unacknowledged entries", m.Data, count)
	}
}

// An acknowledgement is neither for the other keys of its revision, nor for a later consumer of the same name.
func TestAcknowledgementIsForOneEntry(t *testing.T) {
	node := &fakeNode{}
	node.put("a", 1)
	node.put("b", 1)
	nc := serve(t, node)
	pullBoth := func() *nats.Msg {
		createPull(t, nc, "c", explicit)
		ask(t, nc, "$JS.API.CONSUMER.MSG.NEXT.KV_b.c", "1")
		return ask(t, nc, "$JS.API.CONSUMER.MSG.NEXT.KV_b.c", "1")
	}
	earlier := pullBoth()
	ask(t, nc, earlier.Reply, "+ACK")
	expectUnacknowledged(t, nc, "c", "1")
	ask(t, nc, "$JS.API.CONSUMER.DELETE.KV_b.c", "")
	pullBoth()
	must.OK(t, earlier.Ack())
	expectUnacknowledged(t, nc, "c", "2")
}

// Elixir's client takes any status for the end of a listing.
func TestListingWaitsForAcknowledgements(t *testing.T) {
	node := &fakeNode{}
	node.put("a", 1)
	node.put("b", 2)
	nc := serve(t, node)
	createPull(t, nc, "c", explicit+`,"max_ack_pending":1`)
	inbox := (&series{T: t, nc: nc}).subscribe(nc.NewInbox())
	must.OK(t, nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.KV_b.c", inbox.Subject, []byte(`{"batch":5,"no_wait":true}`)))
	for _, want := range []string{"$KV.b.a", "$KV.b.b"} {
		m, err := inbox.NextMsg(patience)
		if err != nil || m.Subject != want {
			t.Fatalf("got %v, %v, want %s", m, err, want)
		}
		expectUnacknowledged(t, nc, "c", "1")
		ask(t, nc, m.Reply, "")
	}
}

// PHP's client takes a timeout for the end of a listing.
func TestSlowReadIsNoTimeout(t *testing.T) {
	node := &fakeNode{}
	node.put("a", 1)
	nc := serve(t, node)
	createPull(t, nc, "c", explicit)
	inbox := (&series{T: t, nc: nc}).subscribe(nc.NewInbox())
	must.OK(t, nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.KV_b.c", inbox.Subject, []byte(`{"expires":1}`)))
	if m, err := inbox.NextMsg(patience); err != nil || m.Subject != "$KV.b.a" {
		t.Fatalf("got %v, %v", m, err)
	}
}

func TestSettingsOfConsumersAreBounded(t *testing.T) {
	t.Parallel()
	nc := serve(t, &fakeNode{})
	body := `{"stream_name":"KV_b","config":{"inactive_threshold":600000000000}}`
	body += strings.Repeat(" ", 512<<10-len(body))
	for i := range 129 {
		if m := ask(t, nc, "$JS.API.CONSUMER.CREATE.KV_b", body); strings.Contains(string(m.Data), "are limited to") != (i == 128) {
			t.Fatalf("consumer %d: %s", i+1, m.Data)
		}
	}
}

// Elixir's client leaves only deleted keys out of a bucket's contents.
func TestExpiryIsADeleteForAcknowledgedConsumers(t *testing.T) {
	node := &fakeNode{}
	node.put("a", 1)
	node.entries[0].Type, node.entries[0].Expired = kvpb.Event_DELETE, true
	nc := serve(t, node)
	for want, settings := range map[string]string{"PURGE": "", "DEL": explicit} {
		createPull(t, nc, want, settings)
		if m := ask(t, nc, "$JS.API.CONSUMER.MSG.NEXT.KV_b."+want, "1"); m.Header.Get("KV-Operation") != want {
			t.Errorf("got %v, want %s", m.Header, want)
		}
	}
}
