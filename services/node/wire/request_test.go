package wire

import (
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// parse reads a message as a node does.
func parse(subject string, h nats.Header, body []byte) (*Request, error) {
	return Find(subject).Parse(&nats.Msg{Subject: subject, Header: h, Data: body}, "")
}

// parsed reads a request in protobuf.
func parsed(t *testing.T, subject string, ask proto.Message) *Request {
	t.Helper()
	body, err := proto.Marshal(ask)
	must.OK(t, err)
	r, err := parse(subject, nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, body)
	if err != nil {
		t.Fatalf("%s %v: %v", subject, ask, err)
	}
	return r
}

// What a transaction may do decides what it costs: an entry, a quorum round, or
// neither.
func TestParseTxn(t *testing.T) {
	for body, want := range map[string]struct{ entry, serializable bool }{
		`{"then":[{"put":{"key":"a"}}]}`: {true, false},
		`{"then":[{"get":{"key":"a","serializable":true}}],"else":[{"txn":{"then":[{"delete":{"key":"a"}}]}}]}`: {true, false},
		`{"if":[{"key":"a","version":1}]}`:                                                                    {false, false},
		`{"then":[{"get":{"key":"a","serializable":true}},{"get":{"key":"b"}}]}`:                              {false, false},
		`{"then":[{"get":{"key":"a","serializable":true}}],"else":[{"txn":{}}]}`:                              {false, false},
		`{"then":[{"get":{"key":"a","serializable":true}}],"else":[{"get":{"key":"b","serializable":true}}]}`: {false, true},
	} {
		r, err := parse(api.SubjectTxn, nil, []byte(body))
		if err != nil {
			t.Errorf("%s: %v", body, err)
		} else if (r.Command != nil) != want.entry || (r.Entry != nil) != want.entry || r.Serializable != want.serializable {
			t.Errorf("%s: an entry %v, serializable %v", body, r.Entry != nil, r.Serializable)
		}
	}
}

// A request that names no lease gets one that follows from its message id, and
// a positive one.
func TestChooseLease(t *testing.T) {
	seen := map[int64]bool{}
	for range 1000 {
		seen[chooseLease("")] = true
	}
	if a, b := chooseLease("a"), chooseLease("b"); a != chooseLease("a") || a == b || len(seen) != 1000 {
		t.Errorf("%x %x, %d different ones", a, b, len(seen))
	}
	for id := range seen {
		if id <= 0 {
			t.Errorf("%x", id)
		}
	}
}

// Whatever may wait cannot be part of a batch.
func TestAlone(t *testing.T) {
	for _, c := range []struct {
		subject string
		ask     proto.Message
		alone   bool
	}{
		{api.SubjectCompact, &kvpb.CompactRequest{Revision: 5}, false},
		{api.SubjectCompact, &kvpb.CompactRequest{Revision: 5, Physical: true}, true},
		{api.SubjectLeader, &kvpb.LeaderRequest{Name: []byte("a")}, false},
		{api.SubjectObserve, &kvpb.LeaderRequest{Name: []byte("a")}, true},
		{api.SubjectBatch, &kvpb.Batch{Parts: []*kvpb.BatchPart{{}}}, true},
	} {
		if got := parsed(t, c.subject, c.ask).Alone(); got != c.alone {
			t.Errorf("%s %v: alone %v", c.subject, c.ask, got)
		}
	}
}

// Most requests are puts and gets of one key, so what they take is bounded.
func TestParseAllocations(t *testing.T) {
	for _, c := range []struct {
		m   nats.Msg
		max float64
	}{
		{nats.Msg{Subject: api.SubjectGet + "registry.pods.a"}, 5},
		{nats.Msg{Subject: api.SubjectPut + "registry.pods.a", Header: nats.Header{api.HeaderMsgID: {"7"}}, Data: []byte("v")}, 10},
	} {
		got := testing.AllocsPerRun(100, func() {
			if _, err := Find(c.m.Subject).Parse(&c.m, ""); err != nil {
				t.Error(err)
			}
		})
		if got > c.max {
			t.Errorf("%s: %v allocations", c.m.Subject, got)
		}
	}
}
