package client

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

func TestBackoffGrowsToItsLimit(t *testing.T) {
	b := newBackoff()
	for i := range 20 {
		grown := min(retry.FirstPause<<i, retry.BusyPause)
		if grown <= 0 {
			grown = retry.BusyPause
		}
		limit := min(grown, retry.NoLeaderPause)
		if d := b.duration(retry.NoLeaderPause); d < limit/2 || d > limit {
			t.Fatalf("pause %d: %v, want %v to %v", i, d, limit/2, limit)
		}
	}
	if d := b.duration(retry.BusyPause); d < retry.BusyPause/2 || d > retry.BusyPause {
		t.Fatalf("%v", d)
	}
}

func TestSpanCheck(t *testing.T) {
	for _, s := range []Span{Key("/a"), Prefix(""), Prefix("\xff"), All(), Interval("", ""), Interval("a", "b"), Interval("b", "")} {
		if err := s.check(); err != nil {
			t.Errorf("[%q, %q): %v", s.key, s.end, err)
		}
	}
	long := string(make([]byte, api.MaxKeyBytes+1))
	for want, list := range map[api.Kind][]Span{
		api.KindBadKey:     {Key(""), Key(long), Prefix(long)},
		api.KindBadRequest: {Interval("b", "a"), Interval("a", "a")},
	} {
		for _, s := range list {
			if err := s.check(); api.KindOf(err) != want {
				t.Errorf("[%.9q, %.9q): %v, want %s", s.key, s.end, err, want)
			}
		}
	}
}

func TestReplyHeaders(t *testing.T) {
	r := reply{header: nats.Header{api.HeaderVersion: {"3"}, api.HeaderLease: {"ffffffffffffffff"}, api.HeaderModRevision: {"x"}}}
	if kv := r.keyValue("k", nil); kv.Version != 3 || kv.Lease != -1 || kv.CreateRevision != 0 {
		t.Errorf("%+v", kv)
	}
	if api.KindOf(r.err) != api.KindInternal {
		t.Errorf("%v", r.err)
	}
}

func TestWrites(t *testing.T) {
	put := &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{}}}
	get := &kvpb.RequestOp{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{}}}
	nested := func(op *kvpb.RequestOp) *kvpb.RequestOp {
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_Txn{Txn: &kvpb.TxnRequest{Failure: []*kvpb.RequestOp{op}}}}
	}
	for name, c := range map[string]struct {
		txn  *kvpb.TxnRequest
		want bool
	}{
		"nothing":      {&kvpb.TxnRequest{}, false},
		"read":         {&kvpb.TxnRequest{Success: []*kvpb.RequestOp{get, nested(get)}}, false},
		"write":        {&kvpb.TxnRequest{Failure: []*kvpb.RequestOp{get, put}}, true},
		"nested write": {&kvpb.TxnRequest{Success: []*kvpb.RequestOp{nested(nested(put))}}, true},
	} {
		if got := writes(c.txn); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestCredentialCallbacksGetTimeForARotation(t *testing.T) {
	grace := func(option nats.Option) time.Duration {
		c := &Client{nc: new(nats.Conn)}
		must.OK(t, option(&c.nc.Opts))
		return c.loginGrace()
	}
	for name, option := range map[string]nats.Option{
		"password": nats.UserInfoHandler(func() (string, string) { return "alice", "wonder" }),
		"token":    nats.TokenHandler(func() string { return "token" }),
		"nkey":     nats.Nkey("public", func(nonce []byte) ([]byte, error) { return nonce, nil }),
	} {
		if got, fixed := grace(option), grace(nats.Token("token")); got <= fixed {
			t.Errorf("%s: %v, but fixed credentials get %v", name, got, fixed)
		}
	}
}
