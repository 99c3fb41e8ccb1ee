package subscribers

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestReplyGuard(t *testing.T) {
	from := func(account string) nats.Header { return nats.Header{headerRequestInfo: {`{"acc":"` + account + `"}`}} }
	put := natsbus.Stamped("node", "1") + natsbus.As("7") + "kv.put.a"
	for name, c := range map[string]struct {
		m       *nats.Msg
		refused uint64
	}{
		"a user's link":       {&nats.Msg{Subject: put, Header: from("7@hash")}, 1},
		"an anonymous link":   {&nats.Msg{Subject: natsbus.As("leaf") + "kv.put.a", Header: from("leaf")}, 1},
		"a malformed header":  {&nats.Msg{Subject: put}, 1},
		"a request":           {&nats.Msg{Subject: put, Header: from("7@hash"), Reply: "_R_.x"}, 0},
		"a user's client":     {&nats.Msg{Subject: put, Header: from("7")}, 0},
		"an anonymous client": {&nats.Msg{Subject: "kv.put.a"}, 0},
	} {
		g := NewReplyGuard(true, slog.New(slog.DiscardHandler))
		if got := g.Refuses(c.m); got != (c.refused == 1) || g.Refused() != c.refused {
			t.Errorf("%s: refused %t, counted %d", name, got, g.Refused())
		}
	}
}

func TestDroppedRequestsAreReportedForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewReplyGuard(true, slog.New(slog.DiscardHandler))
		problems := func() int {
			p := new(kvpb.Policy)
			g.Report(p)
			return len(p.GetProblems())
		}
		must.Equal(t, problems(), 0)
		g.Refuses(&nats.Msg{Subject: natsbus.As("leaf") + "kv.put.a"})
		time.Sleep(reportFor)
		must.Equal(t, problems(), 1)
		time.Sleep(time.Second)
		must.Equal(t, problems(), 0)
	})
}
