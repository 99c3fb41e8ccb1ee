package server

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

func TestReplyFitsItsPath(t *testing.T) {
	const limit, room = 4096, 4096 - nodeHeaderBytes
	body := func(n int) wire.Answer { return wire.Answer{Body: make([]byte, n)} }
	refusal := api.Errorf(api.KindBadKey, "%s", strings.Repeat("k", limit))
	for name, c := range map[string]struct {
		subject string
		answer  wire.Answer
		want    api.Kind
	}{
		"the largest reply": {api.SubjectRange, body(room), ""},
		"a read":            {api.SubjectRange, body(room + 1), api.KindTooLarge},
		"a write":           {api.SubjectTxn, body(room + 1), api.KindTimeout}, // it has taken effect
		"an error":          {api.SubjectTxn, wire.Answer{Header: refusal.Header(), Body: refusal.Body()}, api.KindBadKey},
	} {
		r := &request{replyLimit: limit, server: newTestReads().server}
		r.Parsed = &wire.Request{Operation: wire.Find(c.subject)}
		a, err := r.fit(c.answer, nil)
		var sent api.Kind
		if e := api.ParseError(a.Header, a.Body); e != nil {
			sent = e.Kind
		}
		if size := api.MessageBytes(a.Header, a.Body); size > room || sent != c.want || api.KindOf(err) != c.want {
			t.Errorf("%s: %d bytes of kind %q, want %q: %v", name, size, sent, c.want, err)
		}
	}
}

func TestBatchNeedsRoomForItsReply(t *testing.T) {
	for limit, want := range map[int]api.Kind{0: "", 4096: "", 4095: api.KindTooLarge} {
		r := &request{replyLimit: limit}
		r.Msg = &nats.Msg{Header: nats.Header{api.HeaderReplyMinBytes: {"4096"}}}
		if err := r.checkReplyMin(); api.KindOf(err) != want {
			t.Errorf("limit %d: %v, want %q", limit, err, want)
		}
	}
}
