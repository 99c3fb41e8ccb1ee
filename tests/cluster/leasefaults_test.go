package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

// renewer keeps a lease alive as a client does, and convicts the store if the
// lease ends before its time to live has passed since the last renewal that was
// acknowledged, was sent.
type renewer struct {
	lease string
	ttl   time.Duration
	acked atomic.Int64
	ended atomic.Bool
	wrong atomic.Pointer[string]
}

// run renews until ctx ends or the lease does. Requests that are not answered
// are given up soon, as when the node at the other end is stopped.
func (r *renewer) run(ctx context.Context, nc *nats.Conn) {
	certain := time.Now() // the grant was acknowledged before
	body := []byte(fmt.Sprintf(`{"ids":[%q]}`, r.lease))
	for range wait.Every(ctx, r.ttl/20) {
		sent := time.Now()
		m, err := nc.Request("kv.lease.keepalive", body, r.ttl/5)
		if err != nil || api.ParseError(m.Header, m.Data) != nil {
			continue
		}
		switch answer := string(m.Data); {
		case !strings.Contains(answer, `"error"`):
			certain = sent
			r.acked.Add(1)
		case strings.Contains(answer, string(api.KindLeaseNotFound)):
			// It was gone at the latest now.
			if lived := time.Since(certain); lived < r.ttl {
				says := fmt.Sprintf("lease %s of %v ended %v after a renewal that was acknowledged", r.lease, r.ttl, lived)
				r.wrong.Store(&says)
			}
			r.ended.Store(true)
			return
		}
	}
}

// A leader that is stopped for longer than a time to live and goes on, or is
// killed, ends no lease early, wherever its holder is connected to; and what
// nobody renews does not live on.
func TestNoLeaseEndsEarly(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	s := shellOf(t, c.Client())
	const ttl = 3 * time.Second
	rounds := []string{"pause", "kill", "pause a little", "kill"}
	if testing.Short() {
		rounds = rounds[:2]
	}
	for _, fault := range rounds {
		work, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		leader := c.Leader()
		var elsewhere, there []*renewer
		for i := range c.Nodes {
			nc := connect.NATS(t, c.URLs[i], nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond), nats.PingInterval(time.Minute))
			for range 5 {
				r := &renewer{lease: s.grant(ttl), ttl: ttl}
				if i == leader {
					there = append(there, r)
				} else {
					elsewhere = append(elsewhere, r)
				}
				wg.Go(func() { r.run(work, nc) })
			}
		}
		all := append(append([]*renewer{}, elsewhere...), there...)
		renewed(c, all, 3)
		var left string // nobody renews it
		c.Until("a key with a lease that is left alone", func(context.Context) bool {
			left = s.grant(ttl)
			_, err := s.ask("kv.put.left", fault, api.HeaderLease, left)
			return err == nil // a busy machine may take longer than the lease lasts
		})

		others := shellOf(t, c.ClientOf((leader+1)%3))
		switch fault {
		case "kill":
			c.Nodes[leader].Kill()
		default:
			c.Nodes[leader].Signal(syscall.SIGSTOP)
		}
		c.Until("another leader", func(context.Context) bool {
			_, err := others.ask("kv.put.alive", fault)
			return err == nil
		})
		switch fault {
		case "kill":
			renewed(c, elsewhere, 20)
			c.Nodes[leader].Start()
		case "pause":
			renewed(c, elsewhere, 20)
			c.Nodes[leader].Signal(syscall.SIGCONT)
		case "pause a little":
			// What waits in the old leader comes when the leases that the new one
			// took over, and nobody renewed there, are about to end.
			time.Sleep(ttl * 4 / 5)
			c.Nodes[leader].Signal(syscall.SIGCONT)
		}
		renewed(c, elsewhere, 20)
		c.Until("the end of what nobody renews", func(context.Context) bool { return !others.exists(left) })
		stop()
		wg.Wait()
		ended := 0
		for _, r := range all {
			if says := r.wrong.Load(); says != nil {
				t.Errorf("%s: %s", fault, *says)
			}
			if r.ended.Load() {
				ended++
			}
		}
		t.Logf("%s: of %d leases %d ended, all after their time", fault, len(all), ended)
	}
	sameDigests(t, c)
}

// renewed waits for each renewer to have had more acknowledgements, or to have
// lost its lease.
func renewed(c *harness.Cluster, rs []*renewer, more int64) {
	want := make([]int64, len(rs))
	for i, r := range rs {
		want[i] = r.acked.Load() + more
	}
	c.Until(fmt.Sprintf("%d renewals each", more), func(context.Context) bool {
		for i, r := range rs {
			if !r.ended.Load() && r.acked.Load() < want[i] {
				return false
			}
		}
		return true
	})
}

// A renewal that is recorded is not enough to acknowledge it: a leader without
// a quorum acknowledges none.
func TestNoRenewalWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	leader := c.Leader()
	cl := c.ClientOf(leader)
	s := shellOf(t, cl)
	lease := s.grant(time.Hour)
	for i, n := range c.Nodes {
		if i != leader {
			n.Signal(syscall.SIGSTOP)
		}
	}
	// The first ones reach a leader that does not know yet.
	for range 20 {
		if errs, err := s.renew(lease); err == nil {
			t.Fatalf("acknowledged: %v", errs)
		} else if err.Kind != api.KindNoLeader && err.Kind != api.KindTimeout && err.Kind != api.KindUnavailable {
			t.Fatalf("refused with %v", err)
		} else if err.Kind == api.KindNoLeader {
			break
		}
	}
	for i, n := range c.Nodes {
		if i != leader {
			n.Signal(syscall.SIGCONT)
		}
	}
	c.Until("a renewal", func(context.Context) bool {
		errs, err := s.renew(lease)
		return err == nil && errs[0] == ""
	})
}

// A node whose whole state came from another one keeps the time of the leases in
// it once it leads.
func TestLeasesAfterSnapshot(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{NodeFlags: []string{"--log-retain-bytes", "1048576"}})
	ctx := bounded(t)
	away := (c.Leader() + 1) % 3
	c.Nodes[away].Kill()
	s := shellOf(t, c.Client())
	long, short := s.grant(time.Hour), s.grant(20*time.Second)
	outgrowLog(t, ctx, c)
	c.Nodes[away].Start()
	sameDigests(t, c)
	if log := c.Nodes[away].Log(); !strings.Contains(log, "received a snapshot") {
		t.Fatal("the node came back without a snapshot: the test shows nothing")
	}
	cl := c.Client()
	c.Until("the node with the snapshot to lead", func(ctx context.Context) bool {
		return cl.MoveLeader(ctx, c.Nodes[away].Name) == nil
	})
	s = shellOf(t, c.Client())
	if errs := s.mustRenew(long); errs[0] != "" {
		t.Errorf("renewing a lease from the snapshot: %v", errs)
	}
	c.Until("the end of a lease from the snapshot", func(context.Context) bool { return !s.exists(short) })
	if !s.exists(long) {
		t.Error("the long lease ended as well")
	}
}
