package node

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/internal/server"
)

// scrapeTimeout bounds the wait for the consensus goroutine, so that a hung node can be scraped.
const scrapeTimeout = time.Second

// sample is the state of a node at one scrape.
type sample struct {
	*Node
	progress // zero if the consensus goroutine does not answer in time
	role     replica.Role
	state    *mvcc.Published
	load     server.Load
	busOf    map[string]natsbus.Load
	users    []limits.Series
}

type progress struct {
	committed uint64
	leases    int
	silence   time.Duration // the time since the leader was last heard
}

// scrape takes a sample of the node's state for the metrics, and passes it to read. It does nothing while no node runs.
func (m *metrics) scrape(read func(*sample)) {
	m.scraping.Lock()
	defer m.scraping.Unlock()
	n := m.node.Load()
	if n == nil {
		return
	}
	s := &sample{Node: n, role: n.raft.Role(), state: n.raft.State(), load: n.server.Load(), busOf: map[string]natsbus.Load{"clients": n.clients.Load(), "peers": n.peers.Load()}}
	s.users = n.usage.Series()
	answer := make(chan progress, 1)
	n.raft.Do(func(on *member.Member) {
		answer <- progress{on.Replica.Commit(), on.Leases.Len(), time.Duration(on.Replica.LeaderSilence())}
	})
	select {
	case s.progress = <-answer:
	case <-time.After(scrapeTimeout):
	case <-n.ctx.Done():
	}
	read(s)
}

// alarms calls read with the kinds of errors that clients of this node currently get.
func (m *metrics) alarms(read func(alarms []string)) {
	switch n := m.node.Load(); {
	case n != nil:
		read(n.alarms())
	case m.damaged.Load():
		read([]string{string(api.KindCorrupt)})
	default:
		read([]string{string(api.KindUnavailable)})
	}
}

var alarmFamily = monitor.Gauges("kvorum_alarm", "1 while clients of this node get errors of that kind.", []string{"alarm"},
	func(on []string, add func(float64, ...string)) {
		for _, kind := range [...]api.Kind{api.KindNoLeader, api.KindUnavailable, api.KindNoSpace, api.KindCorrupt} {
			add(monitor.Bool(slices.Contains(on, string(kind))), string(kind))
		}
	})

var families = slices.Concat([]monitor.Family[*sample]{
	monitor.Gauge("kvorum_raft_is_leader", "1 if this node is the leader.", func(s *sample) float64 { return monitor.Bool(s.role.Leading) }),
	monitor.Gauge("kvorum_raft_has_leader", "1 if this node has a known leader.", func(s *sample) float64 { return monitor.Bool(s.role.Leader != 0) }),
	monitor.Gauge("kvorum_raft_term", "Current Raft term of this node.", func(s *sample) float64 { return float64(s.role.Term) }),
	ofRaft("kvorum_raft_committed_index", "Index of the newest log entry that this node knows to be committed.", func(s *sample) float64 { return float64(s.committed) }),
	monitor.Gauge("kvorum_raft_applied_index", "Index of the newest log entry that this node has applied.", func(s *sample) float64 { return float64(s.state.Index) }),
	ofRaft("kvorum_raft_apply_lag_entries", "Committed log entries that this node has not applied yet.",
		func(s *sample) float64 { return float64(s.committed - min(s.committed, s.state.Index)) }),
	monitor.Gauges("kvorum_member_reachable", "1 if this node can reach that member, by role (voter, learner, standby).", []string{"member", "role"},
		func(s *sample, add func(float64, ...string)) {
			for _, m := range s.peers.Members(s.data.Roster(), s.role.Leader) {
				role := "voter"
				if m.Standby {
					role = "standby"
				} else if m.Learner {
					role = "learner"
				}
				add(monitor.Bool(m.Reachable), m.Name, role)
			}
		}),
	monitor.Gauges("kvorum_standby_leader_silence_seconds", "Only on a standby: the time since it last heard a leader, or since its start.", nil,
		func(s *sample, add func(float64, ...string)) {
			if s.data.Standby() && s.progress != (progress{}) {
				add(s.silence.Seconds())
			}
		}),

	monitor.Gauge("kvorum_revision", "Current revision of the store on this node.", func(s *sample) float64 { return float64(s.state.Revision) }),
	monitor.Gauge("kvorum_compacted_revision", "The oldest revision that can be read.", func(s *sample) float64 { return float64(s.state.Compacted) }),
	monitor.Gauge("kvorum_backup_last_success_timestamp_seconds", "Time of the last backup reported to this node, in Unix seconds; 0 if none since it started.",
		func(s *sample) float64 { return float64(s.server.LastBackup()) }),
	monitor.Gauge("kvorum_keys", "Current number of keys.", func(s *sample) float64 { return float64(s.state.Keys()) }),
	ofRaft("kvorum_leases", "Leases, and keys with their own time to live.", func(s *sample) float64 { return float64(s.leases) }),
	monitor.Gauge("kvorum_state_bytes", "Disk space used by the state, without table summaries.", func(s *sample) float64 { return float64(s.data.Store.State().Bytes()) }),
	monitor.Gauge("kvorum_quota_bytes", "Storage quota: the size of the state above which writes that grow the store are refused; 0: no quota.", func(s *sample) float64 { return float64(s.cfg.QuotaBytes) }),
	monitor.Gauge("kvorum_log_bytes", "Disk space used by the Raft log.", func(s *sample) float64 { return float64(s.data.Store.Log().Bytes()) }),
	monitor.Gauge("kvorum_background_budget_ratio", "Share of the time for background work: 0.5, and down to 0.05 while writes wait.", func(s *sample) float64 { return float64(s.data.Budget.Share()) }),
	monitor.Gauge("kvorum_disk_free_bytes", "Free disk space.", func(s *sample) float64 { return float64(s.maintenance.Space.Free()) }),
	monitor.Gauge("kvorum_disk_min_free_bytes", "Free disk space below which writes that grow the store are refused.", func(s *sample) float64 { return float64(s.cfg.MinFreeBytes) }),

	monitor.Gauge("kvorum_requests_unanswered", "Requests in progress, including long polls and lock waits.",
		func(s *sample) float64 { return float64(s.load.Unanswered) }),
	monitor.Gauge("kvorum_writes_unanswered_bytes", "Size of the writes in progress.", func(s *sample) float64 { return float64(s.load.WriteBytes) }),
	monitor.Gauge("kvorum_reads_waiting", "Reads waiting for this node's state to catch up.", func(s *sample) float64 { return float64(s.raft.ReadsWaiting()) }),
	monitor.Gauge("kvorum_locks_waiting", "Requests waiting on this node to acquire or observe a lock or an election.", func(s *sample) float64 { return float64(s.load.LocksWaiting) }),
}, quotaFamilies, buses, userFamilies, issuerFamilies, policyFamilies, etcdFamilies)

// ofRaft returns a gauge that is omitted while the consensus goroutine does not answer.
func ofRaft(name, help string, read func(*sample) float64) monitor.Family[*sample] {
	return monitor.Gauges(name, help, nil, func(s *sample, add func(float64, ...string)) {
		if s.committed > 0 {
			add(read(s))
		}
	})
}

// buses are the metrics of the client bus and the peer bus.
var buses = []monitor.Family[*sample]{
	monitor.Gauge("kvorum_client_connections", "Client connections.", func(s *sample) float64 { return float64(s.busOf["clients"].Connections) }),
	monitor.Gauge("kvorum_client_subscriptions", "Subscriptions of clients and of this node.", func(s *sample) float64 { return float64(s.busOf["clients"].Subscriptions) }),
	monitor.Counters("kvorum_leaf_requests_refused_total", "Requests from leaf links that --leaf-require-reply has dropped.", nil,
		func(s *sample, add func(float64, ...string)) { add(float64(s.replyGuard.Refused())) }),
	monitor.Gauges("kvorum_bus_routes", "Routes to other servers.", []string{"bus"}, ofBuses(func(l natsbus.Load) float64 { return float64(l.Routes) })),
	monitor.Gauges("kvorum_bus_pending_bytes", "Bytes waiting to be sent to other servers.", []string{"bus"}, ofBuses(func(l natsbus.Load) float64 { return float64(l.PendingBytes) })),
	monitor.Counters("kvorum_bus_slow_consumers_total", "Times that a connection was a slow consumer.", []string{"bus"}, ofBuses(func(l natsbus.Load) float64 { return float64(l.SlowConsumers) })),
	monitor.Counters("kvorum_bus_received_messages_total", "Messages received.", []string{"bus"}, ofBuses(func(l natsbus.Load) float64 { return float64(l.Received) })),
	monitor.Counters("kvorum_bus_sent_messages_total", "Messages sent, counted once per connection: replies, and events to each watcher.", []string{"bus"}, ofBuses(func(l natsbus.Load) float64 { return float64(l.Sent) })),
	monitor.Counters("kvorum_bus_received_bytes_total", "Bytes received in messages.", []string{"bus"}, ofBuses(func(l natsbus.Load) float64 { return float64(l.ReceivedBytes) })),
	monitor.Counters("kvorum_bus_sent_bytes_total", "Bytes sent in messages.", []string{"bus"}, ofBuses(func(l natsbus.Load) float64 { return float64(l.SentBytes) })),
}

func ofBuses(read func(natsbus.Load) float64) func(*sample, func(float64, ...string)) {
	return func(s *sample, add func(float64, ...string)) {
		for bus, load := range s.busOf {
			add(read(load), bus)
		}
	}
}
