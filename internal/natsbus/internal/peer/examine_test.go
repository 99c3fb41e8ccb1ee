package peer

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A node says why it cannot reach another, in its log once, and for the status.
func TestTroubleIsNamed(t *testing.T) {
	for name, in := range map[string]struct {
		change func(one, two *Config)
		says   string
	}{
		"secret":     {func(_, two *Config) { two.Secret = "guess" }, "--secret-file"},
		"token":      {func(_, two *Config) { two.ClusterID++ }, "--cluster-token"},
		"other name": {func(_, two *Config) { two.NodeID, two.Name = 7, "node-7" }, " is node-7: the configured address is wrong"},
		"no member":  {func(_, two *Config) { two.NodeID, two.Name = 7, two.Name+"-0000000000000007" }, "waiting after a restore"},
		"itself": {func(one, two *Config) {
			one.Peers, two.Peers = map[uint64]Peer{2: {Name: two.Name, Address: one.Listen}}, nil
		}, "points to this process"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			configs := peerConfigs(t, 7, 2)
			one, two := configs[1], configs[2]
			in.change(&one, &two)
			var log testkit.LogBuffer
			one.Logger = log.Logger()
			b := startPeer(t, one, &sink{})
			startPeer(t, two, &sink{})
			mustEventually(t, "the reason is logged", func() bool {
				reason := b.Trouble(2)
				return strings.Contains(reason, in.says) && log.Count(reason) > 0
			})
			b.examinePeer(b.peer(2))
			// While the other is only starting, there may be another reason.
			if n := log.Count("no connection to " + one.Peers[2].Name + ": " + b.Trouble(2)); n != 1 {
				t.Errorf("%q is logged %d times", b.Trouble(2), n)
			}
		})
	}
}

// What is wrong is forgotten when the peer is reached.
func TestTroubleEnds(t *testing.T) {
	t.Parallel()
	configs := peerConfigs(t, 7, 2)
	wrong := configs[2]
	wrong.Secret = "guess"
	one := startPeer(t, configs[1], &sink{})
	two, err := Start(context.Background(), wrong, &sink{})
	must.OK(t, err)
	mustEventually(t, "the reason is known", func() bool { return one.Trouble(2) != "" })
	two.Close()
	startPeer(t, configs[2], &sink{})
	mustEventually(t, "nothing is wrong", func() bool { return one.Reachable(2) && one.Trouble(2) == "" })
}

func TestClocks(t *testing.T) {
	sent := time.Unix(1000, 0)
	for _, c := range []struct{ theirs, took, want time.Duration }{
		{0, time.Second, 0}, {time.Second, time.Second, 0}, {time.Minute, time.Second, 59 * time.Second},
		{-time.Minute, time.Second, -time.Minute}, {10 * time.Second, 20 * time.Second, 0},
	} {
		if got := ahead(sent.Add(c.theirs), sent, c.took); got != c.want {
			t.Errorf("%+v: ahead by %s", c, got)
		}
	}
	buses, _ := startPeers(t, 2)
	b, p := buses[1], buses[1].peer(2)
	before := time.Now()
	answer, err := b.raft.Request(subjectProbe+"2", b.probePayload(), patience)
	must.OK(t, err)
	if n, err := strconv.ParseInt(answer.Header.Get(headerTime), 10, 64); err != nil || time.Unix(0, n).Before(before) || time.Unix(0, n).After(time.Now()) {
		t.Errorf("a probe is answered with the time %q", answer.Header.Get(headerTime))
	}
	tell := func(d time.Duration) {
		sent := time.Now()
		b.compareClocks(p, fmt.Sprint(sent.Add(d).UnixNano()), sent, 0)
	}
	for d, says := range map[time.Duration]string{time.Hour: "1h0m0s ahead", -time.Minute: "1m0s behind", clocksApart / 2: ""} {
		// The answer to a regular probe may replace the offset before it is read.
		mustEventually(t, fmt.Sprintf("an offset of %s is reported as %q", d, says), func() bool {
			tell(d)
			got := b.Trouble(2)
			return strings.Contains(got, says) && (says != "" || got == "")
		})
	}
}
