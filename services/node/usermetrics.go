package node

import (
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/services/node/internal/limits"
)

// userFamilies are the metrics of a bounded number of users: see limits.Ledger.Series.
var userFamilies = []monitor.Family[*sample]{
	monitor.Counters("kvorum_user_requests_total", "Requests of a user, including those in batches.", userLabel,
		ofUsers(func(u limits.Series) int64 { return u.Usage.Requests })),
	monitor.Counters("kvorum_user_refusals_total", "Requests of a user that were refused for a limit, a quota or a missing permission.", userLabel,
		ofUsers(func(u limits.Series) int64 { return u.Usage.Refusals })),
	monitor.Counters("kvorum_user_received_bytes_total", "Bytes in the requests of a user.", userLabel,
		ofUsers(func(u limits.Series) int64 { return u.Usage.ReceivedBytes })),
	monitor.Counters("kvorum_user_sent_bytes_total", "Bytes in the replies to a user.", userLabel,
		ofUsers(func(u limits.Series) int64 { return u.Usage.SentBytes })),
	monitor.Gauges("kvorum_user_connections", "NATS connections of a user to this node.", userLabel,
		ofUsers(func(u limits.Series) int64 { return u.Connections })),
	monitor.Gauges("kvorum_user_watches", "Watches of a user on this node, apart from those of etcd clients.", userLabel,
		ofUsers(func(u limits.Series) int64 { return u.Usage.Watches })),
	monitor.Gauges("kvorum_user_leases", "Leases of a user in the cluster.", userLabel,
		ofUsers(func(u limits.Series) int64 { return u.Usage.Leases })),
	monitor.Counters("kvorum_user_throttled_total", "Times that a user exceeded a limit (connections, watches, leases, rate, write_rate), or waited for a rate (rate_delayed).", []string{monitor.LabelUser, "limit"},
		func(s *sample, add func(float64, ...string)) {
			for _, u := range s.users {
				for limit, n := range u.Throttled {
					add(float64(n), u.Name, limit)
				}
			}
		}),
}

var userLabel = []string{monitor.LabelUser}

func ofUsers(read func(limits.Series) int64) func(*sample, func(float64, ...string)) {
	return func(s *sample, add func(float64, ...string)) {
		for _, u := range s.users {
			add(float64(read(u)), u.Name)
		}
	}
}
