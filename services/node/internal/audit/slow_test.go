package audit

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

const aTrace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

// newLogged logs what takes longer than a second.
func newLogged() (*SlowLog, *bytes.Buffer) {
	log := new(bytes.Buffer)
	return NewSlowLog(time.Second, func() *auth.View { return nil }, slog.New(slog.NewTextHandler(log, nil))), log
}

// What is slow or fails through no fault of the client's is logged, with what one needs to
// follow it, and without keys and values.
func TestSlowLog(t *testing.T) {
	const put = `operation=put outcome=`
	for _, c := range []struct {
		subject, body string
		took          time.Duration
		err           error
		want          []string // nil: nothing is logged
	}{
		{"kv.put.hidden", "precious", time.Millisecond, nil, nil},
		{"kv.put.hidden", "precious", 3 * time.Second, nil, []string{"slow request", put + "ok", "took=3", "id=the-id", "principal=alice", "traceparent=" + aTrace}},
		{"kv.put.hidden", "precious", 3 * time.Second, api.Errorf(api.KindCompareFailed, "hidden"), []string{"slow request", put + "compare_failed"}},
		{"kv.put.hidden", "precious", 0, api.Errorf(api.KindCompareFailed, "hidden"), nil},
		{"kv.put.hidden", "precious", 0, api.Errorf(api.KindBadRequest, "hidden"), nil},
		{"kv.put.hidden", "precious", 0, api.Errorf(api.KindNoLeader, "no quorum"), []string{"a request failed", put + "no_leader", `error="no_leader: no quorum"`}},
		{"kv.put.hidden", "precious", 0, api.Errorf(api.KindInternal, "a bug"), []string{put + "internal", "a bug"}},
		{"kv.put.hidden", "precious", 0, api.Errorf(api.KindTimeout, "late"), []string{put + "timeout"}},
		{"kv.put.hidden", "precious", 0, api.Errorf(api.KindUnavailable, "starting"), []string{put + "unavailable"}},
		{"kv.feed", `{"wait":"5s"}`, 5 * time.Second, nil, nil}, // as its client wanted
		{"kv.feed", `{"wait":"5s"}`, 7 * time.Second, nil, []string{"operation=feed"}},
		{api.SubjectClients, "", 1500 * time.Millisecond, nil, nil}, // it measures for a second
		{api.SubjectClients, "", 3 * time.Second, nil, []string{"operation=clients"}},
		{api.SubjectMemberAdd, `{"name":"b","incarnation":"0000000000000001","peer_address":"b:7000"}`, 0, api.Errorf(api.KindUnavailable, "another node is joining"), nil},
		{api.SubjectMemberAdd, `{"name":"b","incarnation":"0000000000000001","peer_address":"b:7000"}`, 0, api.Errorf(api.KindTimeout, "late"), []string{"operation=member-add"}},
	} {
		out, log := newLogged()
		op := wire.Find(c.subject)
		m := &nats.Msg{Subject: c.subject, Data: []byte(c.body), Header: nats.Header{}}
		parsed, err := op.Parse(m, "alice")
		must.OK(t, err)
		m.Header = nats.Header{api.HeaderMsgID: {"the-id"}, "traceparent": {aTrace}}
		out.Answered(&Request{Msg: m, Parsed: parsed, Endpoint: op.Name}, c.took, c.err)
		if (log.Len() > 0) != (c.want != nil) || strings.Contains(log.String(), "hidden") || strings.Contains(log.String(), "precious") {
			t.Errorf("%s after %v, %v: %q", c.subject, c.took, c.err, log)
		}
		for _, part := range c.want {
			if !strings.Contains(log.String(), part) {
				t.Errorf("%s after %v, %v: %q lacks %q", c.subject, c.took, c.err, log, part)
			}
		}
	}
}

// A flood of failures does not flood the log, which tells how many there were. Nor do
// clients write what they like into it.
func TestSlowLogIsRateLimited(t *testing.T) {
	out, log := newLogged()
	began := time.Now()
	fail := func(at time.Duration) {
		m := &nats.Msg{Reply: "_INBOX.a.b", Header: nats.Header{"Traceparent": {"precious"}, api.HeaderMsgID: {strings.Repeat("x", api.MaxMsgIDBytes+1)}}}
		r := &Request{Msg: m, ReplyTo: m.Reply, Endpoint: "put", Began: began}
		out.Answered(r, at, api.Errorf(api.KindNoLeader, "none"))
	}
	for range 1000 {
		fail(0)
	}
	if n := strings.Count(log.String(), "\n"); n != slowLinesPerSecond {
		t.Errorf("%d lines in a second, want %d", n, slowLinesPerSecond)
	}
	log.Reset()
	fail(time.Second)
	if got := log.String(); !strings.Contains(got, "notLogged=990") || !strings.Contains(got, "id=_INBOX.a.b") || strings.Contains(got, "precious") {
		t.Errorf("then comes %q", got)
	}
}
