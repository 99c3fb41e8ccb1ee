package client

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// TestMembers: each request says which member is meant, by name or else by id.
func TestMembers(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	expect := map[string][]proto.Message{
		api.SubjectMemberList:    {&kvpb.MemberListRequest{}},
		api.SubjectMemberAdd:     {&kvpb.MemberAddRequest{PeerAddress: "10.0.0.4:7000", StaysLearner: true}},
		api.SubjectMemberRemove:  {&kvpb.MemberRemoveRequest{Name: "node-3"}, &kvpb.MemberRemoveRequest{Id: 7}},
		api.SubjectMemberPromote: {&kvpb.MemberPromoteRequest{Name: "node-4"}},
		api.SubjectMemberUpdate:  {&kvpb.MemberUpdateRequest{Name: "node-2", RouteAddress: "r:1", ClientAddress: "c:1"}},
	}
	for subject, want := range expect {
		b.serve(subject, func(n int, m *nats.Msg) *nats.Msg {
			if got := reads(t, m, want[n-1].ProtoReflect().New().Interface()); !proto.Equal(got, want[n-1]) {
				t.Errorf("%s: got %v, want %v", subject, got, want[n-1])
			}
			if m.Header.Get(api.HeaderMsgID) != "" {
				t.Errorf("%s has an id, which it does not take", subject)
			}
			return answers(&kvpb.MembersResponse{Warning: subject})
		})
	}
	c, ctx := b.client(), deadline(t)
	for _, ask := range []func() (*kvpb.MembersResponse, error){
		func() (*kvpb.MembersResponse, error) { return c.Members(ctx) },
		func() (*kvpb.MembersResponse, error) {
			return c.AddMember(ctx, &client.Member{PeerAddress: "10.0.0.4:7000", Learner: true})
		},
		func() (*kvpb.MembersResponse, error) {
			return c.RemoveMember(ctx, &client.Member{Name: "node-3", Id: 5, PeerAddress: "x"})
		},
		func() (*kvpb.MembersResponse, error) { return c.RemoveMember(ctx, &client.Member{Id: 7}) },
		func() (*kvpb.MembersResponse, error) { return c.PromoteMember(ctx, &client.Member{Name: "node-4"}) },
		func() (*kvpb.MembersResponse, error) {
			return c.UpdateMember(ctx, &client.Member{Name: "node-2", RouteAddress: "r:1", ClientAddress: "c:1"})
		},
	} {
		if resp, err := ask(); err != nil || !strings.HasPrefix(resp.GetWarning(), "kv.cluster.") {
			t.Errorf("%v %v", resp, err)
		}
	}
}

// TestUnansweredChangeOfMembers: it is asked for again only if the members tell that it
// was not made.
func TestUnansweredChangeOfMembers(t *testing.T) {
	t.Parallel()
	node := func(name string) *client.Member {
		return &client.Member{Name: name, PeerAddress: "old:1", Learner: true}
	}
	voter, moved := node("node-2"), node("node-2")
	voter.Learner, moved.PeerAddress = false, "new:1"
	for subject, c := range map[string]struct {
		change        func(*client.Client, context.Context) (*kvpb.MembersResponse, error)
		before, after []*client.Member
	}{
		api.SubjectMemberAdd: {func(c *client.Client, ctx context.Context) (*kvpb.MembersResponse, error) {
			return c.AddMember(ctx, moved)
		}, []*client.Member{node("node-2")}, []*client.Member{node("node-2"), moved}},
		api.SubjectMemberRemove: {func(c *client.Client, ctx context.Context) (*kvpb.MembersResponse, error) {
			return c.RemoveMember(ctx, node("node-2"))
		}, []*client.Member{node("node-1"), node("node-2")}, []*client.Member{node("node-1")}},
		api.SubjectMemberPromote: {func(c *client.Client, ctx context.Context) (*kvpb.MembersResponse, error) {
			return c.PromoteMember(ctx, node("node-2"))
		}, []*client.Member{node("node-2")}, []*client.Member{voter}},
		api.SubjectMemberUpdate: {func(c *client.Client, ctx context.Context) (*kvpb.MembersResponse, error) {
			return c.UpdateMember(ctx, moved)
		}, []*client.Member{node("node-2")}, []*client.Member{moved}},
	} {
		t.Run(subject, func(t *testing.T) {
			b := newBus(t)
			changes := b.serve(subject, func(int, *nats.Msg) *nats.Msg { return fails(api.KindTimeout) })
			b.serve(api.SubjectMemberList, func(n int, _ *nats.Msg) *nats.Msg {
				if n == 1 {
					return answers(&kvpb.MembersResponse{Members: c.before})
				}
				return answers(&kvpb.MembersResponse{Members: c.after})
			})
			resp, err := c.change(b.client(), deadline(t))
			if err != nil || len(resp.GetMembers()) != len(c.after) {
				t.Errorf("%v %v", resp, err)
			}
			if n := len(changes.all()); n != 2 {
				t.Errorf("asked %d times, want 2: the first time it was not made", n)
			}
		})
	}
}

func TestRefusedChangeOfMembers(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	b.serve(api.SubjectMemberRemove, func(n int, _ *nats.Msg) *nats.Msg {
		if n == 1 {
			return fails(api.KindUnavailable) // another change is under way
		}
		return fails(api.KindNotFound)
	})
	ctx, cancel := context.WithCancel(deadline(t))
	defer cancel()
	b.serve(api.SubjectMemberPromote, func(int, *nats.Msg) *nats.Msg { return fails(api.KindTimeout) })
	b.serve(api.SubjectMemberList, func(int, *nats.Msg) *nats.Msg { cancel(); return fails(api.KindNoLeader) })
	c := b.client()
	if _, err := c.RemoveMember(deadline(t), &client.Member{Name: "node-9"}); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("%v", err)
	}
	_, err := c.PromoteMember(ctx, &client.Member{Name: "node-2"})
	if !errors.Is(err, client.ErrTimeout) || !strings.Contains(err.Error(), "check the member list") {
		t.Errorf("the outcome is unknown, and the error is %v", err)
	}
	ctx, silence := context.WithCancel(deadline(t))
	defer silence()
	b.serve(api.SubjectMemberUpdate, func(n int, _ *nats.Msg) *nats.Msg {
		if n == 1 {
			return failsWith(api.Errorf(api.KindUnavailable, "no quorum"))
		}
		silence()
		return nil
	})
	if _, err = c.UpdateMember(ctx, &client.Member{Name: "node-2"}); !strings.Contains(err.Error(), "no quorum") {
		t.Errorf("the cause was told before, and the error is %v", err)
	}
}
