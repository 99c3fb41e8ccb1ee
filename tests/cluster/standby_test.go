package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// answeringNodes returns the nodes that answer many requests of one connection for the status of any node.
func answeringNodes(t *testing.T, cl *client.Client) (nodes []string) {
	for range 64 {
		nodes = append(nodes, must.In(t).Get(cl.Status(bounded(t))).Node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func TestStandby(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 2})
	ctx, cl, far, next := bounded(t), c.ClientOf(0), c.Nodes[1], c.Nodes[2]
	expectStandby := func() {
		t.Helper()
		c.AwaitStatus("the standby to be ready", cl, 1, func(s *kvpb.StatusResponse) bool { return s.Ready })
		if m := awaitMember(c, cl, far.Name); !m.Standby || !m.Learner || m.ClientAddress != "" {
			t.Fatalf("the member is %v", m)
		}
	}
	far.With("--standby")
	far.Start()
	expectStandby()
	if nodes := answeringNodes(t, cl); !slices.Equal(nodes, []string{"node-1"}) {
		t.Errorf("the voter's clients are answered by %v", nodes)
	}
	stock := must.In(t).Get(nats.Connect(c.URLs[0]))
	defer stock.Close()
	if servers := stock.DiscoveredServers(); len(servers) > 0 {
		t.Errorf("a NATS client discovers %v", servers)
	}

	if err := cl.MoveLeader(ctx, far.Name); api.KindOf(err) != api.KindBadRequest {
		t.Errorf("moving the leader to the standby: %v", err)
	}
	// Release 0.5.0 announces its client address like this, also on a standby.
	c.Until("the update", func(ctx context.Context) bool {
		return cl.Call(ctx, api.SubjectMemberUpdate, &kvpb.MemberUpdateRequest{Name: far.Name, ClientAddress: far.Flag("--listen")}, &kvpb.MembersResponse{}) == nil
	})
	expectStandby()

	// The role survives a lost disk, with the flag or without.
	term := statusOf(c, cl, 0).Term
	harness.Wipe(far)
	far.Start()
	expectStandby()
	if now := statusOf(c, cl, 0).Term; now != term {
		t.Errorf("the standby's return has cost an election: the term rose from %d to %d", term, now)
	}

	// It serves its own clients, and says for how long it has been without a leader.
	own := c.Operator(1)
	must.OK(t, must.Err(own.Put(ctx, "/far", []byte("away"))))
	must.OK(t, must.Err(own.Get(ctx, "/far")))
	c.Nodes[0].Kill()
	c.Until("the leader's silence", func(ctx context.Context) bool {
		s, _ := own.Status(ctx)
		return s.GetLeaderSilenceMillis() > 1000
	})
	must.OK(t, must.Err(own.Get(ctx, "/far", client.Serializable())))
	c.Nodes[0].Start()

	next.Start()
	c.AwaitStatus("the new node to vote", cl, 0, func(s *kvpb.StatusResponse) bool {
		return slices.ContainsFunc(s.Members, func(m *kvpb.Member) bool { return m.Name == next.Name && !m.Learner })
	})
	expectStandby()
	c.Until("the promotion", func(ctx context.Context) bool {
		_, err := cl.PromoteMember(ctx, &client.Member{Name: far.Name})
		return err == nil || api.KindOf(err) == api.KindBadRequest // an earlier attempt took effect
	})
	awaitVoters(t, c, cl, 3)
	c.Until("its client address", func(context.Context) bool { return awaitMember(c, cl, far.Name).ClientAddress == far.Flag("--listen") })
	far.Restart()
	far.AwaitLog("--standby has no effect, because this member is a voter")
}

func TestStandbyKeepsItsRoleWithoutTheFlag(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Joiners: 1})
	cl, far := c.ClientOf(0), c.Nodes[3]
	far.With("--standby")
	far.Start()
	awaitMember(c, cl, far.Name)
	harness.Wipe(far)
	far.With("--standby=false", "--leave-on-stop") // which must not make it request its promotion
	far.Start()
	far.AwaitLog("takes part in elections again")
	if m := awaitMember(c, cl, far.Name); !m.Standby || m.ClientAddress != "" {
		t.Errorf("the member is %v", m)
	}
}

func TestStandbyIsRefused(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 1})
	founder, joiner := c.Nodes[0], c.Nodes[1]
	refuses := func(p *harness.Process, want string, flags ...string) {
		t.Helper()
		out, err := harness.Command(t, "kvorum-node", slices.Concat(p.Args(), flags, []string{"--standby"})...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s with %q: %v: %s", p.Name, flags, err, out)
		}
	}
	refuses(joiner, "mutually exclusive", "--replaces", founder.Name)
	refuses(joiner, "must keep its data", "--leave-on-stop")
	must.OK(t, must.Err(c.ClientOf(0).AddMember(bounded(t), &client.Member{PeerAddress: joiner.Flag("--peer-listen")})))
	refuses(joiner, "reserved for a voter")
	founder.Kill()
	refuses(founder, "the initial members vote", "--peers", founder.Name+"="+founder.Flag("--peer-listen"))
	refuses(founder, "one of the cluster's initial members")
}
