package node

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/internal/svc/etcdstatus"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// etcdFamilies are the metrics of an etcd member that etcd's standard alerts and dashboards use. Package raftnode exports the
// count of leader changes, and the etcd gateway adds the metrics of gRPC calls.
var etcdFamilies = append(
	slices.Concat(
		etcdstatus.Gauges((*sample).status),
		etcdstatus.Measurements(nil, func(s *sample, yield func(*kvpb.Measurements, ...string)) { yield(s.reporter.Measurements()) }),
	),
	monitor.Gauge("etcd_server_has_leader", "1 if this node has a known leader.", func(s *sample) float64 { return monitor.Bool(s.role.Leader != 0) }),
	monitor.Gauge("etcd_server_is_leader", "1 if this node is the leader.", func(s *sample) float64 { return monitor.Bool(s.role.Leading) }),
)

// status returns the fields of the node's status that etcdstatus.Gauges reads.
func (s *sample) status() *kvpb.StatusResponse {
	return &kvpb.StatusResponse{
		CommitIndex: max(s.committed, s.state.Index), AppliedIndex: s.state.Index, Revision: s.state.Revision, Compacted: s.state.Compacted,
		StateBytes: s.data.Store.State().Bytes(), FreeBytes: s.maintenance.Space.Free(), MinFreeBytes: s.cfg.MinFreeBytes, QuotaBytes: s.cfg.QuotaBytes,
	}
}

// alarms returns the node's own alarms, and no_space if an operator has raised that alarm manually.
func (n *Node) alarms() []string {
	alarms := n.reporter.Alarms()
	if len(n.raft.State().Roster.GetAlarms()) > 0 {
		alarms = append(alarms, string(api.KindNoSpace))
	}
	return alarms
}

// health implements monitor.Health. It returns why the node is unhealthy, in the words of etcd's health endpoint, or "" if the
// node is healthy.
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
