package watch_test

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A client that has been refused raises its limit, and gets the event without another fetch from a node.
func TestLargeEventIsFetchedOnce(t *testing.T) {
	const size = 100 << 10
	n := startNode(t)
	n.commit("/other")
	n.commitMore(size, "/large")
	start(t, n, "watch-1", 0)
	nc := dial(t, n)
	large := &kvpb.HistoryRequest{Key: []byte("/large"), Since: feed.Wire(api.End(1))}
	body, err := proto.Marshal(large)
	must.OK(t, err)
	header := nats.Header{api.HeaderContentType: {api.ContentProtobuf}, api.HeaderReplyMaxBytes: {strconv.Itoa(size / 2)}}
	refusal := askMsg(t, nc, &nats.Msg{Subject: api.SubjectHistory, Header: header, Data: body})
	if e := api.ParseError(refusal.Header, refusal.Data); e == nil || e.Kind != api.KindTooLarge {
		t.Fatalf("with a low limit: %v", e)
	}

	fetched := []byte("fetched again")
	n.mu.Lock()
	n.events[1] = proto.CloneOf(n.events[1])
	n.events[1].Kv.Value = fetched
	n.mu.Unlock()
	if page := history(t, nc, api.SubjectHistory, large); len(page.Events) != 1 || len(page.Events[0].Kv.Value) < size {
		t.Errorf("without a limit: %.200v", page.String())
	}
	for name, other := range map[string]*kvpb.HistoryRequest{
		"key":      {Key: []byte("/l"), RangeEnd: []byte("/m"), Since: large.Since},
		"end":      {Key: large.Key, RangeEnd: []byte("/m"), Since: large.Since},
		"position": {Key: large.Key, Since: feed.Wire(api.Position{Revision: 1})},
		"prev":     {Key: large.Key, Since: large.Since, PrevKv: true},
	} {
		if page := history(t, nc, api.SubjectHistory, other); len(page.Events) != 1 || !bytes.Equal(page.Events[0].Kv.Value, fetched) {
			t.Errorf("a request with another %s got %.200v", name, page.String())
		}
	}
}
