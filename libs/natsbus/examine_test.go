package natsbus

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A node says why it cannot reach another, in its log once, and for the status.
func TestTroubleIsNamed(t *testing.T) {
	for name, in := range map[string]struct {
		change func(one, two *PeerConfig)
		says   string
	}{
		"secret":     {func(_, two *PeerConfig) { two.Secret = "guess" }, "--secret-file"},
		"token":      {func(_, two *PeerConfig) { two.ClusterID++ }, "--cluster-token"},
		"other name": {func(_, two *PeerConfig) { two.NodeID, two.Name = 7, "node-7" }, " is node-7: the configured address is wrong"},
		"itself": {func(one, two *PeerConfig) {
			one.Peers, two.Peers = map[uint64]Peer{2: {Name: two.Name, Address: one.Listen}}, nil
		}, "points to this process"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			configs := peerConfigs(t, 7, 2)
			one, two := configs[1], configs[2]
			in.change(&one, &two)
			var log logBuffer
			one.Logger = log.logger()
			b := startPeer(t, one, &sink{})
			startPeer(t, two, &sink{})
			mustEventually(t, "the reason is logged", func() bool {
				reason := b.Trouble(2)
				return strings.Contains(reason, in.says) && log.count(reason) > 0
			})
			b.examinePeer(b.peer(2))
			// While the other is only starting, there may be another reason.
			if n := log.count("no connection to " + one.Peers[2].Name + ": " + b.Trouble(2)); n != 1 {
				t.Errorf("%q is logged %d times", b.Trouble(2), n)
			}
		})
	}
}

// What listens at an address may be anything. What is said of it is the same each time.
func TestStrangersAreExamined(t *testing.T) {
	for says, behave := range map[string]func(net.Conn){
		"does not respond":       func(net.Conn) {},
		"does not respond: EOF":  func(c net.Conn) { _ = c.Close() },
		"is not a Kvorum server": func(c net.Conn) { _, _ = c.Write([]byte("SSH-2.0-OpenSSH\r\n")) },
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			must.OK(t, err)
			t.Cleanup(func() { _ = l.Close() })
			go func() {
				for {
					c, err := l.Accept()
					if err != nil {
						return
					}
					t.Cleanup(func() { _ = c.Close() })
					behave(c)
				}
			}()
			got := route{address: l.Addr().String(), cluster: "test"}.examine(t.Context())
			if !strings.Contains(got, says) || strings.Contains(got, "->") || strings.Contains(got, "TLS") {
				t.Errorf("it says %q", got)
			}
			// TLS is blamed only for an answer that is not TLS.
			got = route{address: l.Addr().String(), cluster: "test", tls: &tls.Config{}}.examine(t.Context())
			if answers := strings.Contains(says, "Kvorum"); strings.Contains(got, "does not use TLS") != answers || strings.Contains(got, "TLS") != answers {
				t.Errorf("with TLS, it says %q", got)
			}
		})
	}
}

// What is wrong is forgotten when the peer is reached.
func TestTroubleEnds(t *testing.T) {
	configs := peerConfigs(t, 7, 2)
	wrong := configs[2]
	wrong.Secret = "guess"
	one := startPeer(t, configs[1], &sink{})
	two, err := StartPeer(context.Background(), wrong, &sink{})
	must.OK(t, err)
	mustEventually(t, "the reason is known", func() bool { return one.Trouble(2) != "" })
	two.Close()
	startPeer(t, configs[2], &sink{})
	mustEventually(t, "nothing is wrong", func() bool { return one.Reachable(2) && one.Trouble(2) == "" })
}

// A server of the client bus that is alone says why.
func TestRoutesAreExplained(t *testing.T) {
	other := startClient(t, clientConfig("a", "127.0.0.1:0"))
	for says, change := range map[string]func(*ClientConfig){
		"--secret-file":   func(c *ClientConfig) { c.Secret = "guess" },
		"--cluster-token": func(c *ClientConfig) { c.ClusterName = "other" },
	} {
		cfg := clientConfig("b", "127.0.0.1:0")
		cfg.Routes = []string{other.RouteAddress()}
		var log logBuffer
		cfg.Logger = log.logger()
		change(&cfg)
		b := startClient(t, cfg)
		ctx, cancel := context.WithCancel(t.Context())
		go b.ExplainRoutes(ctx)
		mustEventually(t, says+" is named", func() bool {
			return log.contains("no route to other servers of the client bus: ") && log.contains(says)
		})
		cancel()
	}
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
		tell(d)
		if got := b.Trouble(2); !strings.Contains(got, says) || says == "" && got != "" {
			t.Errorf("%s: %q", d, got)
		}
	}
}

// A text that comes every second, each time of another connection, is logged once.
func TestRepeatedTexts(t *testing.T) {
	var log logBuffer
	l := newServerLog(log.logger(), nil)
	for i := range 300 {
		l.Errorf(`127.0.0.1:%d - rid:%d - authentication error - User "route"`, 4000+i, i)
		l.Errorf("10.0.0.%d:7000 - rid:%d - Route Error 'Authorization Violation'", i%2, i)
		l.Errorf("10.0.0.1:7000 - rid:%d - Error flushing: writev tcp 10.0.0.2:%d->10.0.0.1:7000: writev: broken pipe", i, 5000+i)
		l.Errorf("Error trying to connect to route (attempt %d): dial tcp 10.0.0.1:7000: connect: connection refused", i)
	}
	if n := log.count("level=WARN"); n != 5 || !log.contains("--secret-file") {
		t.Errorf("%d lines", n)
	}
	if times, now := l.again("x", time.Now()); times != 0 || !now {
		t.Error("a new text is not logged")
	}
	if times, now := l.again("x", time.Now().Add(repeatAfter)); times != 1 || !now {
		t.Errorf("after a while: %d %v", times, now)
	}
}
