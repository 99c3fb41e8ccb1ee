package natskv

import (
	"cmp"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/svc/etcdstatus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The files members*.go describe the cluster's nodes in JetStream's terms, for the health checks of NATS's
// tools: as the replicas of every bucket, and as the storage of the account.

// memberSurvey has the statuses of the members. It is not changed once it is shared.
type memberSurvey struct {
	own     *kvpb.StatusResponse
	answers map[string]*kvpb.StatusResponse // by name, including own; nil for a member that has not answered
	began   time.Time
}

// Cluster describes the replicas of a bucket. Every voter has every bucket, but NATS's health checks expect exactly the number of
// replicas in the bucket's settings. So if that number is lower than the number of voters, only the least healthy followers are
// listed.
func (s *memberSurvey) Cluster(replicas int) *jsapi.ClusterInfo {
	info := &jsapi.ClusterInfo{Name: "kvorum", Leader: s.own.Leader}
	for _, m := range s.own.Members {
		if !m.Leader && !m.Learner {
			info.Replicas = append(info.Replicas, s.peer(m.Name))
		}
	}
	slices.SortStableFunc(info.Replicas, func(a, b jsapi.PeerInfo) int {
		switch {
		case a.Offline == b.Offline:
			return cmp.Compare(b.Lag, a.Lag)
		case a.Offline:
			return -1
		}
		return 1
	})
	info.Replicas = info.Replicas[:min(len(info.Replicas), replicas-1)]
	return info
}

func (s *memberSurvey) peer(name string) jsapi.PeerInfo {
	n := s.answers[name]
	if n == nil {
		return jsapi.PeerInfo{Name: name, Offline: true}
	}
	// The commit index was read before the member was asked, so later writes do not count as lag.
	lag := s.own.CommitIndex - min(s.own.CommitIndex, n.AppliedIndex)
	return jsapi.PeerInfo{Name: name, Current: n.Ready, Offline: !n.Ready, Active: time.Since(s.began), Lag: lag}
}

// Storage returns the size of the fullest node's state, and the size at which that node refuses
// writes, or -1 if that is unknown.
func (s *memberSurvey) Storage() (used, limit int64) {
	for _, n := range s.answers {
		if n == nil || n.State == api.StateDamaged {
			continue
		}
		size, quota := etcdstatus.Size(n), etcdstatus.Quota(n)
		if limit == 0 || float64(size)/float64(quota) > float64(used)/float64(limit) {
			used, limit = size, quota
		}
	}
	return used, cmp.Or(limit, -1)
}
