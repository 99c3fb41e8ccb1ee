package etcd

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/kvorum/kvorum/internal/svc/etcdstatus"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Dashboards and alerts go by names, types and labels: none of those in the file may
// change or go away.
func TestMetricsKeepTheirNames(t *testing.T) {
	g := startGateway(t, newFakeNodes(t).url)
	must.OK(t, must.Err(g.client.Defragment(testContext(t), g.address)))
	got := samplesOf(metricsOf(t, g))
	want := must.ReadFile(t, "testdata/metrics")
	for line := range strings.Lines(string(want)) {
		line = strings.TrimSpace(line)
		if !got[line] {
			t.Errorf("no %s", line)
		}
	}
	if t.Failed() {
		t.Logf("there are:\n%s", strings.Join(slices.Sorted(maps.Keys(got)), "\n"))
	}
}

var labelName = regexp.MustCompile(`([a-z_]+)="[^"]*"`)

// samplesOf are the samples of a text in the form "name type label,label".
func samplesOf(text string) map[string]bool {
	all, kind := map[string]bool{}, ""
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			kind = strings.Fields(rest)[1]
		}
		if strings.HasPrefix(line, "#") {
			continue
		}
		name, labels, _ := strings.Cut(line[:strings.LastIndexByte(line, ' ')], "{")
		var names []string
		for _, m := range labelName.FindAllStringSubmatch(labels, -1) {
			names = append(names, m[1])
		}
		slices.Sort(names)
		all[strings.TrimSpace(name+" "+kind+" "+strings.Join(names, ","))] = true
	}
	return all
}

// etcd's mixin alerts for every slow method, so those that are slow by design have no durations.
func TestWaitsAreNotTimed(t *testing.T) {
	s, ctx := startStack(t), testContext(t)
	lease := int64(must.In(t).Get(s.etcd.Grant(ctx, 600)).ID)
	locks := v3lockpb.NewLockClient(s.conn)
	held := must.In(t).Get(locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: lease}))
	must.In(t).Get(locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}))
	won := must.In(t).Get(v3electionpb.NewElectionClient(s.conn).Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("election"), Lease: lease}))
	must.In(t).Get(s.etcd.Compact(ctx, won.Header.Revision, clientv3.WithCompactPhysical()))
	_, text := must.HTTPGet(t, "http://"+s.address+"/metrics")
	for method, want := range map[string]bool{"Lock": false, "Campaign": false, "Compact": false, "Unlock": true, "LeaseGrant": true} {
		if got := strings.Contains(text, `grpc_server_handling_seconds_count{grpc_method="`+method+`"`); got != want {
			t.Errorf("%s has durations: %v, want %v", method, got, want)
		}
	}
}

// The log of a restored cluster starts at a high index, and those below it are no proposals.
func TestProposalsAfterARestore(t *testing.T) {
	restored := &sample{leader: &kvpb.StatusResponse{CommitIndex: 1<<32 + 7, AppliedIndex: 1<<32 + 5}}
	registry := prometheus.NewRegistry()
	registry.MustRegister(monitor.Collect(func(read func(*sample)) { read(restored) }, etcdstatus.Gauges(func(s *sample) *kvpb.StatusResponse { return s.leader })...))
	got := map[string]float64{}
	for _, family := range must.In(t).Get(registry.Gather()) {
		got[family.GetName()] = family.Metric[0].GetGauge().GetValue()
	}
	if got["etcd_server_proposals_committed_total"] != 7 || got["etcd_server_proposals_applied_total"] != 5 {
		t.Errorf("%v", got)
	}
}

func TestLeaderChangesAreCounted(t *testing.T) {
	var c leaderCounter
	for _, step := range []struct {
		what   string
		leader *kvpb.StatusResponse
		want   uint64
	}{
		{"no leader yet", nil, 0},
		{"the first leader", &kvpb.StatusResponse{Term: 2}, 1},
		{"the cluster gets its UID", &kvpb.StatusResponse{Term: 2, ClusterUid: "a"}, 1},
		{"no leader", nil, 1},
		{"several rounds of an election", &kvpb.StatusResponse{Term: 9, ClusterUid: "a"}, 2},
		{"a deposed leader", &kvpb.StatusResponse{Term: 2, ClusterUid: "a"}, 2},
		{"a restore", &kvpb.StatusResponse{Term: 1_000_010, ClusterUid: "b"}, 3},
		{"a new cluster", &kvpb.StatusResponse{Term: 2, ClusterUid: "c"}, 4},
		{"its next leader", &kvpb.StatusResponse{Term: 3, ClusterUid: "c"}, 5},
	} {
		if got := c.see(step.leader); got != step.want {
			t.Errorf("%s: %d, want %d", step.what, got, step.want)
		}
	}
}
