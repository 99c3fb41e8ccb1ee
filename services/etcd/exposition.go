package etcd

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/kvorum/kvorum/internal/svc/etcdstatus"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// sample is the cluster at one scrape of a gateway that has a monitor of its own.
type sample struct {
	leader        *kvpb.StatusResponse   // nil while there is none
	measured      []*kvpb.StatusResponse // of the members that have answered
	leaderChanges uint64
}

// survey calls read with a sample.
func (m *metrics) survey(read func(*sample)) {
	s := &sample{}
	if st := m.store.Load(); st != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 2*st.Timing.Survey())
		defer cancel()
		if v, err := st.SurveyLeader(ctx); err == nil {
			s.leader, s.measured = v.Leader, measure(ctx, st, v.Teller().Members)
		}
	}
	s.leaderChanges = m.leaders.see(s.leader)
	read(s)
}

// leaderCounter counts the leaderships that scrapes have seen. The term is no such count: it also
// grows with failed elections, and jumps ahead with a restore.
type leaderCounter struct {
	mu         sync.Mutex
	clusterUID string
	term       uint64
	count      uint64
}

// see returns the count, including leader unless that is nil.
func (c *leaderCounter) see(leader *kvpb.StatusResponse) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if leader == nil {
		return c.count
	}
	replaced := c.clusterUID != "" && leader.ClusterUid != "" && leader.ClusterUid != c.clusterUID
	if replaced || leader.Term > c.term {
		c.term = leader.Term
		c.count++
	}
	c.clusterUID = cmp.Or(leader.ClusterUid, c.clusterUID)
	return c.count
}

// families are the metrics of a member: the leader's, and the measurements of every node.
func (m *metrics) families() []monitor.Family[*sample] {
	return append(
		slices.Concat(
			etcdstatus.Gauges(func(s *sample) *kvpb.StatusResponse { return s.leader }),
			etcdstatus.Measurements([]string{"member"}, func(s *sample, yield func(*kvpb.Measurements, ...string)) {
				for _, n := range s.measured {
					yield(n.Measurements, n.Node)
				}
			}),
		),
		monitor.Gauge("etcd_server_has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.",
			func(s *sample) float64 { return monitor.Bool(s.leader != nil) }),
		monitor.Gauge("etcd_server_is_leader", "Whether or not this member is a leader. 1 if is, 0 otherwise.", func(s *sample) float64 {
			st := m.store.Load()
			return monitor.Bool(s.leader != nil && (st.Node == "" || st.Node == s.leader.Node))
		}),
		monitor.Counters("etcd_server_leader_changes_seen_total", "The number of leader changes seen.", nil,
			func(s *sample, add func(float64, ...string)) { add(float64(s.leaderChanges)) }),
	)
}

// measure asks the reachable members for their measurements, at the same time. It leaves out those
// that do not answer, or whose release has none.
func measure(ctx context.Context, st *upstream.Store, members []*kvpb.Member) []*kvpb.StatusResponse {
	ctx, cancel := context.WithTimeout(client.Acting(ctx, ""), st.Timing.Survey())
	defer cancel()
	answers := make([]*kvpb.StatusResponse, len(members))
	var wait sync.WaitGroup
	for i, m := range members {
		if !m.Reachable || m.Name == "" || m.Standby {
			continue
		}
		wait.Go(func() {
			n := new(kvpb.StatusResponse)
			if _, err := st.Exchange(ctx, api.SubjectStatus+"."+m.Name, &kvpb.StatusRequest{Measurements: true}, n); err == nil {
				answers[i] = n
			}
		})
	}
	wait.Wait()
	return slices.DeleteFunc(answers, func(n *kvpb.StatusResponse) bool { return n.GetMeasurements() == nil })
}

func serverVersion() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "etcd_server_version", Help: "Which version is running. 1 for 'server_version' label with current version.",
		ConstLabels: prometheus.Labels{"server_version": version.Version},
	}, func() float64 { return 1 })
}
