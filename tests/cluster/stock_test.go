package cluster

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// Stock NATS clients take from a stock until it is empty, while leaders are killed. They repeat each unanswered request with its
// id, and also some that were answered.
func TestStockAcrossFailovers(t *testing.T) {
	t.Parallel()
	const stock, clients, kills = 10_000, 64, 3
	c := harness.Start(t, harness.Options{OwnUsers: true})
	ctx, cl := bounded(t), c.Client()
	must.In(t).Get(cl.Add(ctx, "/stock", stock))

	// take returns the sum, or "" if the stock is empty.
	take := func(nc *nats.Conn, id string) string {
		header := nats.Header{api.HeaderAdd: {"-1"}, api.HeaderBound: {"0"}, api.HeaderMsgID: {id}}
		for ctx.Err() == nil {
			reply, err := nc.RequestMsg(&nats.Msg{Subject: api.SubjectPut + "stock", Header: header}, time.Second)
			if err != nil {
				time.Sleep(20 * time.Millisecond) // the backoff of a client
				continue
			}
			switch kind := api.Kind(reply.Header.Get(api.HeaderError)); {
			case kind == "":
				return string(reply.Data)
			case kind == api.KindCompareFailed:
				return ""
			case !kind.Retryable():
				t.Errorf("%s: %s", id, reply.Data)
				return ""
			}
		}
		return ""
	}

	var sold [stock]atomic.Int32
	var successes atomic.Int64
	var takers sync.WaitGroup
	defer takers.Wait()
	for i := range clients {
		nc := must.In(t).Get(nats.Connect(strings.Join(c.URLs, ","), nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond)))
		t.Cleanup(nc.Close)
		takers.Go(func() {
			for n := 0; ; n++ {
				id := fmt.Sprint(i, "-", n)
				sum := take(nc, id)
				if sum == "" {
					return
				}
				if left, err := strconv.Atoi(sum); err != nil || left < 0 || left >= stock || sold[left].Add(1) > 1 {
					t.Errorf("%s got the sum %q, which is impossible or not new", id, sum)
				}
				successes.Add(1)
				if n%10 > 0 {
					continue
				}
				if again := take(nc, id); again != sum {
					t.Errorf("%s got the sum %q, and then %q", id, sum, again)
				}
			}
		})
	}
	for kill := range int64(kills) {
		waittest.Until(t, "more sales", func() bool { return successes.Load() >= (kill+1)*stock/(kills+2) })
		leader := c.Nodes[c.Leader()]
		leader.Kill()
		leader.Start()
	}
	takers.Wait()

	must.Equal(t, successes.Load(), stock)
	must.Equal(t, string(must.In(t).Get(cl.Get(ctx, "/stock")).Value), "0")
}
