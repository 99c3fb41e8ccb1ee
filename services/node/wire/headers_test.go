package wire

import (
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestTTLHeader(t *testing.T) {
	for in, want := range map[string]int64{"1500ms": 1500, "2m": 120_000, "1.5s": 1500, "1ms": 1} {
		h, err := parseHeaders(nats.Header{"Kv-Ttl": {in}}, api.HeaderTTL)
		must.OK(t, err)
		if got, err := h.ttl(); err != nil || got != want {
			t.Errorf("%q: %d %v", in, got, err)
		}
	}
	for _, bad := range []string{"", "0", "0s", "-1s", "soon", "5", "1us", "1.5ms"} {
		if got, err := (headers{{api.HeaderTTL, bad}}).ttl(); api.KindOf(err) != api.KindBadRequest || !strings.Contains(err.Error(), "100") {
			t.Errorf("%q: %d %v", bad, got, err)
		}
	}
}

func TestReplyNamesIgnoredHeadersOfJetStream(t *testing.T) {
	for _, c := range []struct {
		header nats.Header
		want   []string
	}{
		{nats.Header{"traceparent": {"x"}, api.HeaderMsgID: {"1"}}, nil},
		{nats.Header{"Nats-TTL": {"5s"}, "Nats-Expected-Last-Subject-Sequence": {"0"}}, []string{"Nats-Expected-Last-Subject-Sequence: use Kv-If-Revision", "Nats-TTL: use Kv-Ttl"}},
	} {
		m := &nats.Msg{Subject: api.SubjectPut + "claim", Header: c.header}
		r := must.Get(Find(m.Subject).Parse(m, ""))
		if r.Command.IfRevision != nil || r.Command.GetPut().TtlMillis != 0 {
			t.Errorf("%v: the command is %v", c.header, r.Command)
		}
		if got := must.Get(r.Result(mvcc.Result{Response: &kvpb.PutResponse{}})).Header[api.HeaderIgnored]; !slices.Equal(got, c.want) {
			t.Errorf("%v: the reply names %q, want %q", c.header, got, c.want)
		}
	}
}

func TestTransactionNamesItsFieldForAHeaderOfAPut(t *testing.T) {
	for header, want := range map[string]string{api.HeaderTTL: `"ttl"`, api.HeaderIfRevision: `"if"`, api.HeaderLease: `"lease"`} {
		m := &nats.Msg{Subject: api.SubjectTxn, Header: nats.Header{header: {"1"}}, Data: []byte("{}")}
		if _, err := Find(m.Subject).Parse(m, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want advice to use %s", header, err, want)
		}
	}
}
