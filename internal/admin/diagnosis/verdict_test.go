package diagnosis

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

const (
	healthy = "Healthy: every member is ready."
	hour    = 3_600_000 // milliseconds
)

// cluster is the evidence of the members a, b and c, with shortcuts to their statuses.
type cluster struct {
	*Evidence
	a, b, c *kvpb.StatusResponse
}

func newCluster() cluster {
	e := &Evidence{Time: time.UnixMilli(0)}
	for _, name := range []string{"a", "b", "c"} {
		st := &kvpb.StatusResponse{Node: name, Ready: true, Digest: "x", Diagnostics: &kvpb.Diagnostics{SyncMicros: 2000}}
		e.Members = append(e.Members, client.NodeStatus{Member: &client.Member{Name: name}, Status: st})
	}
	return cluster{e, e.Members[0].Status, e.Members[1].Status, e.Members[2].Status}
}

func (x cluster) lose(i int) { x.Members[i].Status, x.Members[i].Err = nil, client.ErrTimeout }

func probe(from *kvpb.StatusResponse, kind, failure string) {
	from.Diagnostics.Addresses = append(from.Diagnostics.Addresses, &kvpb.AddressProbe{Member: "c", Kind: kind, Address: "h:1", Error: failure})
}

func roundTrip(from *kvpb.StatusResponse, to string, shortestMillis uint64) {
	from.Diagnostics.RoundTrips = append(from.Diagnostics.RoundTrips, &kvpb.RoundTrip{Member: to, MedianMicros: 300_000, ShortestMicros: shortestMillis * 1000})
}

func TestHeadlines(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(cluster)
		want   string
	}{
		"healthy":        {func(cluster) {}, healthy},
		"no diagnostics": {func(x cluster) { x.a.Diagnostics, x.b.Diagnostics, x.c.Diagnostics = nil, nil, nil }, healthy},
		"another index":  {func(x cluster) { x.b.Digest, x.b.AppliedIndex = "y", 1 }, healthy},
		"diverged":       {func(x cluster) { x.b.Digest = "y" }, "Diverged: a and b have different data at the same log index."},
		"two faults":     {func(x cluster) { x.b.Ready = false; x.lose(2) }, "Degraded: c does not answer; b is not ready."},
		"no quorum":      {func(x cluster) { x.a.Ready = false; x.lose(1); x.lose(2) }, "Unavailable: no member is ready, and 1 of 3 answered."},
		"failed read":    {func(x cluster) { x.Read, x.Events.Err = client.ErrTimeout, client.ErrTimeout }, "Unavailable: a linearizable read fails."},
		"damaged":        {func(x cluster) { x.b.Ready, x.b.State = false, api.StateDamaged }, "Degraded: b is damaged."},
		"no space":       {func(x cluster) { x.b.Alarms = []string{"no_space"} }, "Degraded: b reports no_space."},
		"raised alarm":   {func(x cluster) { x.b.RaisedAlarms = []uint64{1} }, "Degraded: the alarm no_space was raised by hand."},
		"apply lag":      {func(x cluster) { x.b.CommitIndex = 10_001 }, "Degraded: b is 10001 log entries behind."},
		"broken link":    {func(x cluster) { x.a.Members = []*kvpb.Member{{Name: "c", Trouble: "refused"}} }, "Degraded: a cannot reach c."},
		"clocks": {func(x cluster) { x.a.Members = []*kvpb.Member{{Name: "c", Trouble: "ahead", Reachable: true}} },
			"Warning: the clock of c differs from that of a."},

		"defragmentation": {func(x cluster) { x.b.Tasks = []*kvpb.Task{{Kind: "defragment"}} }, healthy},
		"stalled removal": {func(x cluster) { x.b.Tasks = []*kvpb.Task{{Kind: "stalled_removal"}} },
			"Degraded: the deletion or purge of a bucket has made no progress for a minute."},

		"node without data": {func(x cluster) { x.b.ClusterUid, x.c.ClusterUid = "1", "1" }, healthy},
		"restored node":     {func(x cluster) { x.b.ClusterUid, x.c.ClusterUid = "1", "2" }, "Diverged: b and c belong to different clusters."},

		"dead peer address":    {func(x cluster) { probe(x.a, "peer", "refused"); probe(x.c, "peer", "") }, "Degraded: nothing answers at c's peer address h:1."},
		"one failed attempt":   {func(x cluster) { probe(x.a, "peer", "refused"); probe(x.b, "peer", "") }, healthy},
		"firewall for clients": {func(x cluster) { probe(x.a, "client", "refused"); probe(x.c, "client", "") }, healthy},
		"dead client address":  {func(x cluster) { probe(x.a, "client", "refused"); probe(x.c, "client", "refused") }, "Degraded: nothing answers at c's client address h:1."},

		"one slow disk": {func(x cluster) { x.b.Diagnostics.SyncMicros = 30_000 }, "Degraded: the disk of b is slow (30 ms per sync)."},
		"idle disk":     {func(x cluster) { x.b.Diagnostics.SyncMicros, x.b.Diagnostics.SyncAgeMillis = 300_000, hour }, healthy},
		"equal disks": {func(x cluster) {
			x.a.Diagnostics.SyncMicros, x.b.Diagnostics.SyncMicros, x.c.Diagnostics.SyncMicros = 30_000, 40_000, 50_000
		}, healthy},
		"burst of load":     {func(x cluster) { roundTrip(x.a, "b", 5) }, healthy},
		"intended distance": {func(x cluster) { roundTrip(x.a, "b", 250); x.a.ElectionTimeoutMillis = 3000 }, healthy},
		"slow link":         {func(x cluster) { roundTrip(x.a, "b", 250); roundTrip(x.b, "a", 250) }, "Degraded: a link is slow (a round trip of 300 ms between a and b)."},
		"distant node": {func(x cluster) { roundTrip(x.a, "c", 250); roundTrip(x.c, "b", 250) },
			"Degraded: the links of c are slow (round trips of 300 ms to a and 300 ms to b)."},

		"no fan-out":      {func(x cluster) { x.Events.Err = errNoFanout }, "Degraded: no fan-out is connected, so native watches get no events."},
		"only etcd's API": {func(x cluster) { x.Events.Err, x.b.Diagnostics.OtherApis = errNoFanout, true }, healthy},
		"rolling upgrade": {func(x cluster) { x.Events.Err, x.b.Diagnostics = errNoFanout, nil },
			"Warning: no fan-out is connected, so native watches get no events."},
		"lost fan-out": {func(x cluster) {
			x.Events.Err, x.b.Diagnostics.OtherApis, x.c.Diagnostics.FanoutAgeMillis = errNoFanout, true, hour
		}, "Degraded: no fan-out is connected, so native watches get no events."},
		"node without a fan-out": {func(x cluster) {
			x.a.Diagnostics.Delivery, x.c.Diagnostics.Delivery = &kvpb.Delivery{Fanout: "w"}, &kvpb.Delivery{}
		}, "Degraded: no fan-out answers c, so its subscribers get no events."},
		"events under way": {func(x cluster) { x.b.Diagnostics.Delivery = &kvpb.Delivery{Fanout: "w", DelayMillis: 900} }, healthy},
		"late events": {func(x cluster) { x.b.Diagnostics.Delivery = &kvpb.Delivery{Fanout: "w", DelayMillis: 9000} },
			"Degraded: the subscribers of b have waited 9s for events."},
		"late fan-out": {func(x cluster) { x.Events.Lag = 10_001 }, "Degraded: the fan-out is 10001 revisions behind."},

		"first expiry": {func(x cluster) {
			ca := &kvpb.CertificateExpiry{TimeMillis: 72 * hour, Ca: true}
			x.a.Diagnostics.Certificate, x.b.Diagnostics.Certificate, x.c.Diagnostics.Certificate = &kvpb.CertificateExpiry{TimeMillis: 96 * hour}, ca, ca
		}, "Warning: a CA of b and c expires in 3 days."},
		"expired":      {func(x cluster) { x.a.Diagnostics.Certificate = &kvpb.CertificateExpiry{TimeMillis: -1} }, "Degraded: the certificate of a has expired."},
		"later expiry": {func(x cluster) { x.OwnCertificate = &kvpb.CertificateExpiry{TimeMillis: 15 * 24 * hour} }, healthy},
		"old backup":   {func(x cluster) { x.a.Diagnostics.BackupAgeMillis = 27 * hour }, "Warning: the last known backup is 27 hours old."},
		"a newer one":  {func(x cluster) { x.a.Diagnostics.BackupAgeMillis, x.b.Diagnostics.BackupAgeMillis = 27*hour, hour }, healthy},
		"stopped writer": {func(x cluster) {
			x.a.Diagnostics.ContinuousBackupAgeMillis, x.a.Diagnostics.BackupAgeMillis = hour, hour-1000
		},
			"Warning: the continuous backup has read no changes for 60 minutes."},
		"retired writer": {func(x cluster) {
			x.a.Diagnostics.ContinuousBackupAgeMillis, x.b.Diagnostics.BackupAgeMillis = 2*hour, hour
		}, healthy},
	} {
		x := newCluster()
		tt.change(x)
		v := Judge(x.Evidence)
		if got := v.Headline(); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
		for _, f := range v.Findings {
			if f.Runbook == "" && !strings.Contains(f.Detail, "`") {
				t.Errorf("%s: neither a command nor a runbook: %+v", name, f)
			} else if f.Runbook != "" && !hasSection(t, f.Runbook) {
				t.Errorf("%s: there is no runbook %s", name, f.Runbook)
			}
		}
	}
}

// Only the route to such a member may be cut, and then it still votes.
func TestSilentMemberThatPeersHear(t *testing.T) {
	x := newCluster()
	x.lose(2)
	x.a.Members = []*kvpb.Member{{Name: "c", Reachable: true}}
	if detail := Judge(x.Evidence).Findings[0].Detail; !strings.HasPrefix(detail, "One more failure may stop") || !strings.Contains(detail, "its disk") {
		t.Error(detail)
	}
}

func hasSection(t testing.TB, runbook string) bool {
	page, anchor, _ := strings.Cut(runbook, "#")
	text := strings.ToLower(string(must.In(t).Get(os.ReadFile("../../../docs/operate/" + page))))
	return anchor == "" || strings.Contains(text, "# "+strings.ReplaceAll(anchor, "-", " ")+"\n")
}
