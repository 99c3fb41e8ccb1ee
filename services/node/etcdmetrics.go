package node

import (
	"context"
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/internal/programs/etcdstatus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/monitor"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// etcdFamilies are the metrics of an etcd member that its standard alerts and dashboards use. Those
// of the disk are in raftnode, and the gateway adds those of calls.
var etcdFamilies = append(etcdstatus.Gauges((*sample).status),
	monitor.Gauge("etcd_server_has_leader", "1 if this node has a known leader.", func(s *sample) float64 { return monitor.Bool(s.role.Leader != 0) }),
	monitor.Gauge("etcd_server_is_leader", "1 if this node is the leader.", func(s *sample) float64 { return monitor.Bool(s.role.Leading) }),
	linkCounter("etcd_network_peer_sent_bytes_total", "Bytes of Raft messages sent to a member.", "To", func(l natsbus.Link) uint64 { return l.SentBytes }),
	linkCounter("etcd_network_peer_received_bytes_total", "Bytes of Raft messages received from a member.", "From", func(l natsbus.Link) uint64 { return l.ReceivedBytes }),
	linkCounter("etcd_network_peer_sent_failures_total", "Probes that an unreachable member did not answer.", "To", func(l natsbus.Link) uint64 { return l.Failures }),
	monitor.Histograms("etcd_network_peer_round_trip_time_seconds", "Round-trip time of probes to a member.", []string{"To"},
		func(s *sample, add func(monitor.Histogram, ...string)) {
			for id, l := range s.links {
				h := monitor.Histogram{Count: l.RoundTrips.Count, Sum: l.RoundTrips.Seconds, AtMost: map[float64]uint64{}}
				for i, bound := range natsbus.RoundTripBounds {
					h.AtMost[bound] = l.RoundTrips.AtMost[i]
				}
				add(h, id)
			}
		}),
)

func linkCounter(name, help, label string, read func(natsbus.Link) uint64) monitor.Family[*sample] {
	return monitor.Counters(name, help, []string{label}, func(s *sample, add func(float64, ...string)) {
		for id, l := range s.links {
			add(float64(read(l)), id)
		}
	})
}

// links yields the measurements of the other members, with their ids as etcd writes them.
func (s *sample) links(yield func(string, natsbus.Link) bool) {
	for _, m := range s.data.Others() {
		if l, ok := s.peers.Link(m.Id); ok && !yield(strconv.FormatUint(m.Id, 16), l) {
			return
		}
	}
}

// status has what etcdstatus.Gauges reads.
func (s *sample) status() *kvpb.StatusResponse {
	return &kvpb.StatusResponse{
		CommitIndex: max(s.committed, s.state.Index), AppliedIndex: s.state.Index, Revision: s.state.Revision, Compacted: s.state.Compacted,
		StateBytes: s.data.Store.State().Bytes(), FreeBytes: s.maintenance.Space.Free(), MinFreeBytes: s.cfg.MinFreeBytes, QuotaBytes: s.cfg.QuotaBytes,
	}
}

// alarms are the node's own, and no_space if that was raised by hand.
func (n *Node) alarms() []string {
	alarms := n.server.Alarms()
	if len(n.raft.State().Roster.GetAlarms()) > 0 {
		alarms = append(alarms, string(api.KindNoSpace))
	}
	return alarms
}

// health is a monitor.Health with etcd's reasons.
func (m *metrics) health(ctx context.Context, excluded []string, serializable bool) string {
	n := m.node.Load()
	switch {
	case n == nil && m.damaged.Load() && !slices.Contains(excluded, "CORRUPT"):
		return "ALARM CORRUPT"
	case n == nil:
		return "RANGE ERROR:the node is starting or stopping"
	}
	switch alarms := n.alarms(); {
	case slices.Contains(alarms, string(api.KindNoSpace)) && !slices.Contains(excluded, "NOSPACE"):
		return "ALARM NOSPACE"
	case serializable:
		return ""
	case slices.Contains(alarms, string(api.KindNoLeader)):
		return "RAFT NO LEADER"
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.timing().Reply())
	defer cancel()
	if err := m.ready(ctx); err != nil {
		return "RANGE ERROR:" + err.Error()
	}
	return ""
}
