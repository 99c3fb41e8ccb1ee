package wire

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestRequestLimit(t *testing.T) {
	const usual, most = api.MaxRequestBytes, api.RequestBytesCeiling
	for _, c := range []struct {
		size, limit int
		want        api.Kind
		entryMax    int
	}{
		{usual, usual, "", store.MaxCommandBytes}, {usual + 1, usual, api.KindTooLarge, 0},
		{most, most, "", store.EntryBytesCeiling - 4<<10}, {most + 1, most, api.KindTooLarge, 0},
	} {
		m := &nats.Msg{Subject: api.SubjectPut + "k", Data: make([]byte, c.size-len("/k"))}
		r, err := Find(m.Subject).ParseWithin(m, "", mvcc.Limits{TxnOps: api.MaxTxnOps, RequestBytes: c.limit}, &command.Roster{Version: roster.OldestServed})
		if api.KindOf(err) != c.want || err == nil && r.EntryBytesMax() != c.entryMax {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// Only a reply with a large value may exceed the usual size of a message, and only where its path carries that.
func TestLargeReply(t *testing.T) {
	event := func(size int) *kvpb.FeedResponse {
		return &kvpb.FeedResponse{Events: []*kvpb.Event{{Kv: &kvpb.KeyValue{Value: make([]byte, size)}, PrevKv: &kvpb.KeyValue{Value: make([]byte, size)}}}}
	}
	r := &Request{form: formProtobuf}
	r.AllowLargeReply(api.MaxPayloadBytes)
	if _, err := r.Answer(event(api.RequestBytesCeiling), 1); api.KindOf(err) != api.KindTooLarge {
		t.Errorf("over a leaf link: %v", err)
	}
	r.AllowLargeReply(api.PayloadBytesCeiling)
	if _, err := r.Answer(event(api.RequestBytesCeiling), 1); err != nil {
		t.Error(err)
	}
	many := &kvpb.DeleteRangeResponse{}
	for range 9 {
		many.PrevKvs = append(many.PrevKvs, &kvpb.KeyValue{Value: make([]byte, 1<<20)})
	}
	if _, err := r.Answer(many, 1); api.KindOf(err) != api.KindTooLarge {
		t.Errorf("without a large value: %v", err)
	}
}
