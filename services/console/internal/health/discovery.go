package health

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// discoveryPatience bounds the wait for the replies of NATS service discovery.
const discoveryPatience = 500 * time.Millisecond

// discover yields the replies of all instances of a service, until the time is up.
func discover[Reply any](ctx context.Context, c *client.Client, subject string) iter.Seq[Reply] {
	return func(yield func(Reply) bool) {
		ctx, cancel := context.WithTimeout(ctx, discoveryPatience)
		defer cancel()
		inbox := c.Conn().NewInbox()
		sub, err := c.Conn().SubscribeSync(inbox)
		if err != nil {
			return
		}
		defer sub.Unsubscribe() //nolint:errcheck // fails where the connection is gone, and the subscription with it
		if err := c.Conn().PublishRequest(c.Subject(subject), inbox, nil); err != nil {
			return
		}
		for {
			m, err := sub.NextMsgWithContext(ctx)
			if err != nil {
				return
			}
			var reply Reply
			if err := json.Unmarshal(m.Data, &reply); err != nil {
				continue
			}
			if !yield(reply) {
				return
			}
		}
	}
}

// nodeStats are the statistics that every NATS service has.
type nodeStats struct {
	ID        string `json:"id"`
	Endpoints []struct {
		Name     string `json:"name"`
		Requests int64  `json:"num_requests"`
		Errors   int64  `json:"num_errors"`
		Time     int64  `json:"processing_time"`
	} `json:"endpoints"`
}

// served asks the nodes for their request statistics. It returns early once the given number of nodes has answered.
func (p *Sampler) served(ctx context.Context, nodes int) map[string]RequestTotals {
	all := map[string]RequestTotals{}
	for stats := range discover[nodeStats](ctx, p.c, "$SRV.STATS.kvorum-node") {
		var s RequestTotals
		for _, e := range stats.Endpoints {
			i := slices.IndexFunc(ops.All, func(op ops.Op) bool { return op.Name == e.Name })
			if i < 0 {
				continue
			}
			switch op := ops.All[i]; {
			case op.Has(ops.Write):
				s.Writes += e.Requests - e.Errors
				if !op.Has(ops.Waits) { // the wait for a lock is not latency
					s.Tries += e.Requests
					s.TryTimes += e.Time
				}
			case isRead(op):
				s.Reads += e.Requests
			}
		}
		all[stats.ID] = s
		if len(all) >= nodes {
			break
		}
	}
	return all
}

// isRead reports whether an operation that does not write counts as a read. Those that keep the cluster and its clients running do
// not, such as status requests, renewals and long polls for events. Neither do batches, whose parts are counted.
func isRead(op ops.Op) bool {
	return !op.Has(ops.Separate|ops.Reserved) && (!op.Has(ops.Waits) || op.Has(ops.Quick))
}

// Fanout is a fan-out's reply to a ping.
type Fanout struct {
	Version  string `json:"version"`
	Metadata struct {
		Name string `json:"replica"`
	} `json:"metadata"`
}

// findFanouts returns the fan-outs that answer.
func findFanouts(ctx context.Context, c *client.Client) []Fanout {
	return slices.SortedFunc(discover[Fanout](ctx, c, "$SRV.PING.kvorum-watch"), func(a, b Fanout) int {
		return strings.Compare(a.Metadata.Name, b.Metadata.Name)
	})
}
