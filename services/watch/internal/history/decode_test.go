package history

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// Whatever a client sends is a request within the limits or a typed error.
func FuzzHistoryRequest(f *testing.F) {
	f.Add("kv.history", "", []byte(`{"since":"3.1","limit":10,"prev":true,"key":"/a"}`))
	f.Add("kv.history.a.b", api.ContentJSON, []byte(`{"since":"7"}`))
	body, err := proto.Marshal(&kvpb.HistoryRequest{Key: []byte("/a"), RangeEnd: []byte{0}, Since: &kvpb.Position{Revision: 3}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add("kv.history", api.ContentProtobuf, body)
	r := fanout.NewLog(fanout.Limits{}, api.Position{})
	r.Add(&kvpb.FeedResponse{Compacted: 5})
	compacted := r.Snapshot()
	f.Fuzz(func(t *testing.T, subject, content string, body []byte) {
		m := &nats.Msg{Subject: subject, Header: nats.Header{}, Data: body}
		if content != "" {
			m.Header.Set(api.HeaderContentType, content)
		}
		req, err := parseRequest(operations[0], m)
		h := new(kvpb.HistoryRequest)
		var keys fanout.Range
		if err == nil {
			keys, err = req.decode(h)
		}
		if err == nil && h.Since != nil {
			_, _, err = compacted.History(h, keys, fanout.HistoryBytes)
		}
		if err != nil {
			if k := api.KindOf(err); k != api.KindBadRequest && k != api.KindBadKey && k != api.KindCompacted {
				t.Errorf("refused as %q: %v", k, err)
			}
			return
		}
		if len(keys.Key) > api.MaxKeyBytes+1 || len(keys.End) > api.MaxKeyBytes+1 || h.GetSince().GetRevision() < 0 {
			t.Errorf("took %v since %v", keys, h.Since)
		}
	})
}

// fixed is a Source that never changes.
type fixed struct{ snapshot *fanout.Snapshot }

func (f fixed) Snapshot(context.Context) (*fanout.Snapshot, error) { return f.snapshot, nil }
func (fixed) Check() error                                         { return nil }
func (fixed) SawWatchers()                                         {}

// holder is a server on a bus of its own that has some events.
func holder(t *testing.T, events ...*kvpb.Event) (*Server, *nats.Conn) {
	t.Helper()
	bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: "w", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret-of-the-tests"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(bus.Close)
	q := New(t.Context(), Options{Name: "w", Conn: must.In(t).Get(bus.Service()), Nodes: &follow.Nodes{}, ReplyLimit: bus.ReplyLimit})
	page, log := &kvpb.FeedResponse{Events: events}, fanout.NewLog(fanout.Limits{}, api.Position{})
	q.Observe(page)
	log.Add(page)
	q.Open(fixed{log.Snapshot()})
	return q, q.Conn
}

func refusal(t *testing.T, nc *nats.Conn, contentType string) *api.Error {
	t.Helper()
	answer, err := nc.RequestMsg(&nats.Msg{Subject: api.SubjectHistory, Data: nil,
		Header: nats.Header{api.HeaderContentType: {contentType}}}, waittest.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	return api.ParseError(answer.Header, answer.Data)
}

// A sender that has used its share is refused, and another is answered.
func TestOverloaded(t *testing.T) {
	q, nc := holder(t)
	refusal(t, nc, api.ContentJSON) // its first request counts among those of all new connections
	own := fair.Named(fair.Inbox(nc.NewRespInbox()))
	q.pending.Add(own, pendingBytes)
	if e := refusal(t, nc, api.ContentJSON); e == nil || e.Kind != api.KindOverloaded {
		t.Errorf("answers %v", e)
	}
	q.pending.Add(own, -pendingBytes)
	q.pending.Add(fair.Named("other"), pendingBytes)
	if e := refusal(t, nc, api.ContentJSON); e != nil {
		t.Errorf("answers %v", e)
	}
}

// JSON takes more bytes than what it says: pages get shorter, and each event fits by
// itself, whatever its value.
func TestLargeAnswers(t *testing.T) {
	put := func(revision int64, size int) *kvpb.Event {
		return &kvpb.Event{Last: true, Kv: &kvpb.KeyValue{Key: []byte("/a"), ModRevision: revision, Value: bytes.Repeat([]byte{1}, size)}}
	}
	var events []*kvpb.Event
	for i := range int64(60) {
		events = append(events, put(i+1, 60<<10))
	}
	_, nc := holder(t, append(events, put(61, 1500<<10))...)
	for since, want := range map[string]string{"0.0": `"more":true`, "60": `"through":"61"`} {
		answer, err := nc.Request(api.SubjectHistory, []byte(`{"since":"`+since+`"}`), waittest.Timeout)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(answer.Data), want) {
			t.Errorf("since %s: %d bytes, %.200s ... %s", since, len(answer.Data), answer.Data, answer.Data[max(0, len(answer.Data)-200):])
		}
	}
}
