package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// awaitMember returns the entry of a node, once that is a member and reachable.
func awaitMember(c *harness.Cluster, cl *client.Client, name string) (found *client.Member) {
	c.Until(name+" to be a member", func(ctx context.Context) bool {
		resp, _ := cl.Members(ctx)
		i := slices.IndexFunc(resp.GetMembers(), func(m *client.Member) bool { return m.Name == name && m.Reachable })
		if i >= 0 {
			found = resp.Members[i]
		}
		return i >= 0
	})
	return found
}

func TestPermanentLearnerLosesDisk(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 1})
	c.AwaitVersion(1, roster.Version)
	ctx, cl, learner := bounded(t), c.ClientOf(0), c.Nodes[1]
	must.OK(t, must.Err(cl.AddMember(ctx, &client.Member{PeerAddress: learner.Flag("--peer-listen"), Learner: true})))
	learner.With("--leave-on-stop") // which must not make it request its promotion
	learner.Start()
	before := awaitMember(c, cl, learner.Name)

	harness.Wipe(learner)
	learner.Start()
	learner.AwaitLog("takes part in elections again")
	if after := awaitMember(c, cl, learner.Name); after.Id != before.Id || !after.Learner {
		t.Fatalf("the member was %v, and is %v", before, after)
	}
	learner.Kill()
	must.OK(t, must.Err(cl.Put(ctx, "/without the learner", nil)))
}

func TestCopyStaysLearnerWhileAVoterIsGone(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Joiners: 1})
	c.AwaitVersion(3, roster.Version)
	ctx, cl, gone, extra := bounded(t), c.ClientOf(0), c.Nodes[2], c.Nodes[3]
	gone.Kill()
	extra.With("--leave-on-stop")
	extra.Start()
	extra.AwaitLog("remains a learner while voters are unavailable")
	extra.Kill()
	must.OK(t, must.Err(cl.Put(ctx, "/two of three voters", nil)))

	extra.Start()
	c.Until("the removal", func(ctx context.Context) bool {
		_, err := cl.RemoveMember(ctx, &client.Member{Name: gone.Name})
		return err == nil || errors.Is(err, client.ErrNotFound)
	})
	awaitVoters(t, c, cl, 3)
}
