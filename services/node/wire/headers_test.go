package wire

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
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

func TestHeadersOfJetStreamAreRefused(t *testing.T) {
	for _, c := range []struct{ subject, header, advice string }{
		{api.SubjectPut + "claim", "Nats-Expected-Last-Subject-Sequence", api.HeaderIfRevision},
		{api.SubjectPut + "claim", "Nats-TTL", api.HeaderTTL},
		{api.SubjectPut + "claim", "nats-ttl", api.HeaderTTL},
		{api.SubjectPut + "count", "Nats-Incr", api.HeaderAdd},
		{api.SubjectDelete + "claim", "Nats-Expected-Last-Subject-Sequence", api.HeaderIfRevision},
		{api.SubjectTxn, "Nats-Rollup", api.SubjectRetentionPurge},
	} {
		_, err := parse(c.subject, nats.Header{c.header: {"1"}}, nil)
		if api.KindOf(err) != api.KindBadRequest || !strings.Contains(err.Error(), c.advice) {
			t.Errorf("%s on %s: %v, want advice to use %s", c.header, c.subject, err, c.advice)
		}
	}
	must.In(t).Get(parse(api.SubjectPut+"claim", nats.Header{"traceparent": {"x"}, api.HeaderMsgID: {"1"}}, nil))
}

func TestTransactionNamesItsFieldForAHeaderOfAPut(t *testing.T) {
	for header, want := range map[string]string{api.HeaderTTL: `"ttl"`, api.HeaderIfRevision: `"if"`, api.HeaderLease: `"lease"`, api.HeaderAdd: `"add"`} {
		m := &nats.Msg{Subject: api.SubjectTxn, Header: nats.Header{header: {"1"}}, Data: []byte("{}")}
		if _, err := Find(m.Subject).Parse(m, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want advice to use %s", header, err, want)
		}
	}
}
