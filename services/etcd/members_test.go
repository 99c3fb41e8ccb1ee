package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
	"github.com/kvorum/kvorum/services/node"
	"github.com/kvorum/kvorum/tests/harness"
)

// describeMembers is a list of members as a client sees it.
func describeMembers(members []*pb.Member) string {
	var all []string
	for _, m := range members {
		text := fmt.Sprint(m.ID, " ", m.Name, " ", strings.Join(m.PeerURLs, ","))
		if m.IsLearner {
			text += " learner"
		}
		if len(m.ClientURLs) == 0 {
			text += " unstarted"
		}
		all = append(all, text)
	}
	return strings.Join(all, "; ")
}

// A node is replaced as with etcd: the new one joins as a learner and is promoted.
func TestMembersChange(t *testing.T) {
	const rest = "11 node-1 http://node-1:7222; 12 node-2 http://node-2:7222; 13 node-3 http://node-3:7222"
	nodes := newFakeNodes(t)
	g, ctx := startGateway(t, nodes.url), testContext(t)
	check := func(what string, h *pb.ResponseHeader, members []*pb.Member, want string) {
		t.Helper()
		if got := describeMembers(members); got != want || h.GetClusterId() != 5 || h.GetMemberId() != 11 || h.GetRaftTerm() != 3 || h.GetRevision() != 0 {
			t.Errorf("%s:\n got %s\nwant %s\nheader %v", what, got, want, h)
		}
	}
	added, err := g.client.MemberAddAsLearner(ctx, []string{"http://node-4:7222"})
	must.OK(t, err)
	check("added", added.Header, added.Members, "7  http://node-4:7222 learner unstarted; "+rest)
	if describeMembers([]*pb.Member{added.Member}) != "7  http://node-4:7222 learner unstarted" || !nodes.keepsLearner() {
		t.Errorf("added %v, which is to stay a learner", added.Member)
	}
	if _, err := g.client.MemberPromote(ctx, 7); !errors.Is(err, rpctypes.ErrMemberLearnerNotReady) {
		t.Errorf("promoted before it has started: %v", err)
	}
	moved, err := g.client.MemberUpdate(ctx, 7, []string{"http://node-5:7222"})
	must.OK(t, err)
	check("moved", moved.Header, moved.Members, "7  http://node-5:7222 learner unstarted; "+rest)

	learner := &kvpb.StatusResponse{Node: "node-5", NodeId: 7, ClusterId: 5, RaftIndex: 899}
	nodes.change(func(all []*kvpb.StatusResponse) {
		m := find(all[0].Members, 7)
		m.Name, m.Reachable = learner.Node, true
		all[1].RaftIndex = 1000
		learner.Members = all[0].Members
		nodes.all = append(all, learner)
	})
	if _, err := g.client.MemberPromote(ctx, 7); !errors.Is(err, rpctypes.ErrMemberLearnerNotReady) {
		t.Errorf("promoted with less than nine tenths of the log: %v", err)
	}
	nodes.change(func([]*kvpb.StatusResponse) { learner.RaftIndex = 900 })
	promoted, err := g.client.MemberPromote(ctx, 7)
	must.OK(t, err)
	check("promoted", promoted.Header, promoted.Members, "7 node-5 http://node-5:7222; "+rest)
	removed, err := g.client.MemberRemove(ctx, 7)
	must.OK(t, err)
	check("removed", removed.Header, removed.Members, rest)
	if _, err := g.client.MemberAdd(ctx, []string{"http://node-4:7222"}); err != nil || nodes.keepsLearner() {
		t.Errorf("added a voter: %v, or one that stays a learner", err)
	}
}

// A real node takes the place that was kept for it, is promoted as Kubernetes' installers
// do it, and ends when it is removed.
func TestNodeJoinsAndLeaves(t *testing.T) {
	s, ctx, ports := startStack(t), testContext(t), harness.FreePorts(t, 3)
	var added *clientv3.MemberAddResponse
	waittest.Until(t, "a cluster that can change", func() (ok bool) {
		var err error
		added, err = s.etcd.MemberAddAsLearner(ctx, []string{"http://" + ports[0]})
		return err == nil
	})
	cfg := nodeConfig(t, "node-2", ports)
	cfg.Join, cfg.Advertise = s.nats, "127.0.0.1"
	ended := make(chan error, 1)
	ctxOfNode, stop := context.WithCancel(ctx)
	defer stop()
	go func() { ended <- node.Run(ctxOfNode, cfg) }()
	waittest.Until(t, "the promotion", func() bool {
		_, err := s.etcd.MemberPromote(ctx, added.Member.ID)
		if err != nil && !errors.Is(err, rpctypes.ErrMemberLearnerNotReady) {
			t.Fatal(err)
		}
		return err == nil
	})
	list, err := s.etcd.MemberList(ctx)
	if err != nil || len(list.Members) != 2 {
		t.Fatalf("%v, %v", list, err)
	}
	if m := list.Members[slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.ID == added.Member.ID })]; m.Name != "node-2" || m.IsLearner {
		t.Errorf("promoted: %v", m)
	}
	if removed, err := s.etcd.MemberRemove(ctx, added.Member.ID); err != nil || len(removed.Members) != 1 {
		t.Fatalf("%v, %v", removed, err)
	}
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "removed") {
		t.Errorf("the node ended with %v", err)
	}
}

// What the leader refuses has become wrong after the gateway looked, or is against a rule
// that etcd does not have. Without an answer, the members tell what has become of it.
func TestLeaderRefuses(t *testing.T) {
	nodes := newFakeNodes(t)
	cluster, ctx := pb.NewClusterClient(startGateway(t, nodes.url).conn), testContext(t)
	add := func() error {
		_, err := cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{"http://node-4:1"}})
		return err
	}
	remove := func() error { _, err := cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: 13}); return err }
	for name, c := range map[string]struct {
		kind      api.Kind
		meanwhile func([]*kvpb.Member) []*kvpb.Member
		ask       func() error
		want      string
	}{
		"another learner was added": {api.KindBadRequest, func(all []*kvpb.Member) []*kvpb.Member {
			return append(all, &kvpb.Member{Id: 9, PeerAddress: "node-9:1", Learner: true})
		}, add, text(rpctypes.ErrGRPCTooManyLearners)},
		"it was removed": {api.KindNotFound, func(all []*kvpb.Member) []*kvpb.Member { return all[:2] },
			remove, text(rpctypes.ErrGRPCMemberNotFound)},
		"added without an answer": {api.KindTimeout, func(all []*kvpb.Member) []*kvpb.Member {
			return append(all, &kvpb.Member{Id: 9, PeerAddress: "node-4:1", Learner: true})
		}, add, "OK "},
		"removed without an answer": {api.KindTimeout, func(all []*kvpb.Member) []*kvpb.Member { return all[:2] }, remove, "OK "},
		"too many": {api.KindBadRequest, slices.Clone[[]*kvpb.Member],
			add, "FailedPrecondition kvorum: refused"},
	} {
		nodes.lead("node-2")
		nodes.change(func([]*kvpb.StatusResponse) {
			nodes.refuse = func(all []*kvpb.StatusResponse) *kvpb.Error {
				for _, n := range all {
					n.Members = c.meanwhile(n.Members)
				}
				return &kvpb.Error{Kind: string(c.kind), Message: "refused"}
			}
		})
		if got := text(c.ask()); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// A node that joins while the gateway runs is known soon after it has answered, and one
// that was removed until it does not answer any more.
func TestHeadersOfNewNodes(t *testing.T) {
	nodes := newFakeNodes(t)
	c := mustconnect.Client(t, nodes.url)
	s := &upstream.Store{Client: c}
	must.OK(t, must.Err(s.Status(t.Context(), "")))
	nodes.change(func(all []*kvpb.StatusResponse) {
		all[0].Members = append(all[0].Members[1:], &kvpb.Member{Name: "node-4", Id: 14})
	})
	waittest.Until(t, "the id of a new node", func() bool { return s.Header(client.Answerer{Node: "node-4"}, 1).MemberId == 14 })
	if h := s.Header(client.Answerer{Node: "node-1"}, 1); h.MemberId != 11 {
		t.Errorf("of a node that was removed: %v", h)
	}
}
