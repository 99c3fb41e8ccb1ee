package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// All members are replaced by new ones under load, the leader among them, and nothing
// that was acknowledged is lost. A removed node says so and ends.
func TestReplaceEveryMember(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Joiners: 3})
	ctx, cl := bounded(t), c.Client()
	l := startLoad(t, c, 4)
	for i := range 3 {
		l.await(c, 200)
		c.Nodes[3+i].Start()
		awaitVoters(t, c, cl, 4)
		gone := c.Nodes[i]
		must.OK(t, must.Err(cl.RemoveMember(ctx, &client.Member{Name: gone.Name})))
		if code := gone.Wait(); code != svc.ExitUsage || !strings.Contains(gone.Log(), "was removed from the cluster") {
			t.Errorf("%s ended with code %d", gone.Name, code)
		}
		l.await(c, 200)
	}
	c.Nodes[0].Start() // again
	if code := c.Nodes[0].Wait(); code == 0 {
		t.Error("a removed node starts again")
	}
	l.stop()
	l.verify(t, ctx, c.Client())
	sameDigests(t, c)
}

// awaitVoters waits until the cluster has so many voters, and no learner.
func awaitVoters(t *testing.T, c *harness.Cluster, cl *client.Client, want int) {
	t.Helper()
	c.Until("the voters", func(ctx context.Context) bool {
		resp, err := cl.Members(ctx)
		return err == nil && len(resp.Members) == want && !slices.ContainsFunc(resp.Members, (*client.Member).GetLearner)
	})
}

// A node alone becomes three, which start at the same time, one of them with a name that
// is taken. A node that joined and lost its disk comes back by itself.
func TestGrowFromOne(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 3})
	ctx, cl := bounded(t), c.Client()
	l := startLoad(t, c, 4)
	c.Nodes[3].With("--name", "node-1")
	harness.StartAll(c.Nodes[1:])
	if code := c.Nodes[3].Wait(); code == 0 || !strings.Contains(c.Nodes[3].Log(), "choose another --name") {
		t.Errorf("a node with the name of another one ended with code %d", code)
	}
	awaitVoters(t, c, cl, 3)
	l.await(c, 200)

	c.Nodes[2].Kill()
	// With two of three left, none of them can go.
	short, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	if _, err := cl.RemoveMember(short, &client.Member{Name: "node-2"}); err == nil {
		t.Errorf("a removal that leaves no quorum: %v", err)
	}
	c.Nodes[2].LoseDisk()
	c.Nodes[2].Start()
	c.Until("the node to be a full member again", func(context.Context) bool { return vouched(c.Nodes[2]) == 1 })
	c.Nodes[1].Kill()
	l.await(c, 200) // it counts
	c.Nodes[1].Start()
	l.stop()
	l.verify(t, ctx, c.Client())
	sameDigests(t, c)
}

// A node that is started to replace another one does so, and one that is to leave when it
// stops leaves, and joins again as a new one.
func TestReplaceAndLeave(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Joiners: 1})
	ctx, cl := bounded(t), c.Client()
	gone := c.Nodes[c.Leader()]
	gone.Kill() // perhaps before the members are part of the state
	// Where the answer was lost with the leader, the client finds that it is no member, as it should be.
	c.Until("who is no member to be refused", func(ctx context.Context) bool {
		_, err := cl.RemoveMember(ctx, &client.Member{Name: "node-9"})
		return errors.Is(err, client.ErrNotFound)
	})
	c.Nodes[3].With("--replaces", gone.Name, "--leave-on-stop")
	c.Nodes[3].Start()
	c.Until("the new node in the place of the old one", func(context.Context) bool {
		resp, err := cl.Members(ctx)
		has := func(name string) bool {
			return slices.ContainsFunc(resp.GetMembers(), func(m *client.Member) bool { return m.Name == name })
		}
		return err == nil && has("node-4") && !has(gone.Name)
	})
	awaitVoters(t, c, cl, 3)
	for range 2 {
		c.Nodes[3].Terminate()
		awaitVoters(t, c, cl, 2)
		c.Nodes[3].Start()
		awaitVoters(t, c, cl, 3)
	}
	sameDigests(t, c)
}

// A cluster that has become one node does not need the other to start again, however soon
// after that it is killed.
func TestShrinkToOne(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 1})
	ctx, cl := bounded(t), c.ClientOf(0)
	c.Nodes[1].Start()
	awaitVoters(t, c, cl, 2)
	must.OK(t, must.Err(cl.RemoveMember(ctx, &client.Member{Name: "node-2"})))
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	c.Nodes[0].Start()
	if _, err := cl.Put(ctx, "/alone", nil); err != nil {
		t.Error(err)
	}
}

// Two of three members move to other addresses, one after the other, and tell that by
// themselves: the first founded the cluster, the second joined it.
func TestMovedMembers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Joiners: 1})
	ctx, cl := bounded(t), c.ClientOf(0)
	c.Nodes[3].Start()
	awaitVoters(t, c, cl, 4)
	must.OK(t, must.Err(cl.RemoveMember(ctx, &client.Member{Name: "node-3"})))
	for _, i := range []int{1, 3} {
		p, to := c.Nodes[i], harness.FreePorts(t, 3)
		p.Signal(syscall.SIGTERM)
		p.Wait()
		if peers := p.Flag("--peers"); peers != "" {
			p.With("--peers", strings.ReplaceAll(peers, p.Flag("--peer-listen"), to[0]))
		}
		c.URLs[i] = strings.Replace(c.URLs[i], p.Flag("--listen"), to[2], 1)
		p.With("--peer-listen", to[0], "--route-listen", to[1], "--listen", to[2])
		p.Start()
		c.Until("the members to know where it is", func(context.Context) bool {
			resp, err := cl.Members(ctx)
			return err == nil && slices.ContainsFunc(resp.Members, func(m *client.Member) bool {
				return m.Name == p.Name && m.PeerAddress == to[0] && m.RouteAddress == to[1] && m.ClientAddress == to[2] && m.Reachable
			})
		})
	}
	c.Nodes[0].Kill()
	if _, err := c.ClientOf(3).Put(ctx, "/moved", nil); err != nil {
		t.Errorf("the two that moved are no quorum: %v", err)
	}
}

// A node that founded its cluster alone loses its disk when two others have joined, and is started with its first flags.
func TestLoneFounderLosesDisk(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 2})
	ctx, cl := bounded(t), c.Client()
	l := startLoad(t, c, 4)
	harness.StartAll(c.Nodes[1:])
	awaitVoters(t, c, cl, 3)
	l.await(c, 200)
	harness.Wipe(c.Nodes[0])
	listOnlyItself(c.Nodes[0])
	c.Nodes[0].Start()
	l.await(c, 2000)
	l.stop()
	l.verify(t, ctx, c.Client())
	sameDigests(t, c)
	if strings.Count(c.Nodes[0].Log(), "bootstrapping the cluster") > 1 {
		t.Error("it founded another cluster")
	}
}
