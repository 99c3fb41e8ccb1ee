package etcd

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/kvorum/kvorum/internal/programs/etcdstatus"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/monitor"
)

// survey reads metrics off what the leader says of itself, for which the gateway speaks;
// nil while there is none.
func (m *metrics) survey(read func(leader *kvpb.StatusResponse)) {
	var leader *kvpb.StatusResponse
	if st := m.store.Load(); st != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 2*st.timing.Survey())
		defer cancel()
		if v, err := st.surveyLeader(ctx); err == nil {
			leader = v.leader
		}
	}
	read(leader)
}

// families are the metrics of a member, for a gateway that has a monitor of its own.
func (m *metrics) families() []monitor.Family[*kvpb.StatusResponse] {
	return append(etcdstatus.Gauges(func(leader *kvpb.StatusResponse) *kvpb.StatusResponse { return leader }),
		monitor.Gauge("etcd_server_has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.",
			func(leader *kvpb.StatusResponse) float64 { return monitor.Bool(leader != nil) }),
		monitor.Gauge("etcd_server_is_leader", "Whether or not this member is a leader. 1 if is, 0 otherwise.", func(leader *kvpb.StatusResponse) float64 {
			st := m.store.Load()
			return monitor.Bool(leader != nil && (st.node == "" || st.node == leader.Node))
		}),
		// Every leader has a term of its own, and all gateways tell the same.
		monitor.Counters("etcd_server_leader_changes_seen_total", "The number of leader changes seen.", nil,
			func(leader *kvpb.StatusResponse, add func(float64, ...string)) {
				if leader != nil {
					add(float64(leader.Term))
				}
			}),
	)
}

func serverVersion() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "etcd_server_version", Help: "Which version is running. 1 for 'server_version' label with current version.",
		ConstLabels: prometheus.Labels{"server_version": version.Version},
	}, func() float64 { return 1 })
}
