package admincmd

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/client"
)

// nodeStats is a node's response to $SRV.STATS.
type nodeStats struct {
	at        time.Time // when it was requested
	Started   time.Time `json:"started"`
	Endpoints []struct {
		Name     string        `json:"name"`
		Requests int64         `json:"num_requests"`
		Errors   int64         `json:"num_errors"`
		Took     time.Duration `json:"processing_time"`
	} `json:"endpoints"`
}

// fetchStats queries the reachable members, and reports whether a watch fan-out answers.
func fetchStats(ctx context.Context, c *client.Client, members []memberReport) (list []*nodeStats, fanout bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	list = make([]*nodeStats, len(members))
	var wait sync.WaitGroup
	wait.Go(func() {
		_, err := c.RequestMsgWithContext(ctx, nats.NewMsg("$SRV.PING.kvorum-watch"))
		fanout = err == nil
	})
	for i, m := range members {
		if m.Role == roleUnreachable {
			continue
		}
		wait.Go(func() {
			s := &nodeStats{at: time.Now()}
			answer, err := c.RequestMsgWithContext(ctx, nats.NewMsg("$SRV.STATS.kvorum-node."+m.Name))
			if err == nil && json.Unmarshal(answer.Data, s) == nil {
				list[i] = s
			}
		})
	}
	wait.Wait()
	return list, fanout
}

// operationStats is the cluster-wide load of one operation.
type operationStats struct {
	Name     string  `json:"name"`
	Requests float64 `json:"requests_per_second"`
	Errors   float64 `json:"errors_per_second"`
	// Mean is the mean latency in seconds; 0 for long polls.
	Mean float64 `json:"mean_seconds,omitempty"`
}

// longPolls are the operations that block until something happens, so their latency is not shown. batches are left out entirely,
// because their parts are also counted individually.
var (
	longPolls       = []string{"feed", "feed-leader", "feed-fanout", "lock", "campaign", "observe"}
	batchOperations = []string{"batch", "batch-leader"}
)

// requestCounters holds each node's previous counters, from which rates are computed.
type requestCounters map[string]*nodeStats

// count returns the rates per operation since the previous call, and sets each member's total.
func (r requestCounters) count(members []memberReport, now []*nodeStats) []operationStats {
	operations := map[string]*operationStats{}
	for i, s := range now {
		if s == nil {
			continue
		}
		before := r[members[i].Name]
		r[members[i].Name] = s
		if before == nil {
			continue
		}
		members[i].Requests = new(float64)
		seconds := s.at.Sub(before.at).Seconds()
		for _, e := range s.Endpoints {
			if before.Started.Equal(s.Started) { // otherwise the node has restarted, and its counters began again
				for _, b := range before.Endpoints {
					if b.Name == e.Name {
						e.Requests, e.Errors, e.Took = e.Requests-b.Requests, e.Errors-b.Errors, e.Took-b.Took
					}
				}
			}
			if e.Requests <= 0 || slices.Contains(batchOperations, e.Name) {
				continue
			}
			o := operations[e.Name]
			if o == nil {
				o = &operationStats{Name: e.Name}
				operations[e.Name] = o
			}
			rate := float64(e.Requests) / seconds
			*members[i].Requests += rate
			o.Requests += rate
			o.Errors += float64(e.Errors) / seconds
			o.Mean += e.Took.Seconds() / seconds // divided by the rate below
		}
	}
	list := []operationStats{}
	for _, o := range operations {
		o.Mean /= o.Requests
		if slices.Contains(longPolls, o.Name) {
			o.Mean = 0
		}
		list = append(list, *o)
	}
	slices.SortFunc(list, func(a, b operationStats) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Name, b.Name))
	})
	return list
}
