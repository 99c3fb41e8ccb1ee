package client

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// Member is a member of the cluster. To identify a member in a call, its Name is enough:
//
//	c.RemoveMember(ctx, &client.Member{Name: "node-3"})
//
// Id is used only if Name is empty, as it is for a member that was added without a name and whose node has not joined yet.
type Member = kvpb.Member

// Members lists the members of the cluster.
func (c *Client) Members(ctx context.Context) (*kvpb.MembersResponse, error) {
	var resp kvpb.MembersResponse
	if err := c.Call(ctx, api.SubjectMemberList, &kvpb.MemberListRequest{}, &resp); err != nil {
		return nil, err
	}
	return &resp, nil
}

// AddMember reserves a place in the cluster for a node: the next node that joins with m's PeerAddress takes that place. A node
// that is started with --join needs no reservation. If m.Learner is set, the node stays a learner until PromoteMember.
//
// Like the other membership changes, AddMember returns the members after the change, and a Warning if the change has a drawback.
// Only one membership change runs at a time. The client retries a change that fails with ErrUnavailable until ctx ends.
func (c *Client) AddMember(ctx context.Context, m *Member) (*kvpb.MembersResponse, error) {
	req := &kvpb.MemberAddRequest{Name: m.GetName(), StaysLearner: m.GetLearner(),
		PeerAddress: m.GetPeerAddress(), RouteAddress: m.GetRouteAddress(), ClientAddress: m.GetClientAddress()}
	return c.changeMembers(ctx, api.SubjectMemberAdd, req, func(now []*Member) bool {
		return slices.ContainsFunc(now, func(a *Member) bool { return same(a.GetName(), m.GetName()) && hasAddresses(a, m) })
	})
}

// RemoveMember removes a member permanently: its node exits, and cannot rejoin with its data. If the member is the leader, it
// first transfers the leadership.
func (c *Client) RemoveMember(ctx context.Context, m *Member) (*kvpb.MembersResponse, error) {
	name, id := which(m)
	return c.changeMembers(ctx, api.SubjectMemberRemove, &kvpb.MemberRemoveRequest{Name: name, Id: id},
		func(now []*Member) bool { return memberIn(now, m) == nil })
}

// PromoteMember promotes a learner to a voter.
func (c *Client) PromoteMember(ctx context.Context, m *Member) (*kvpb.MembersResponse, error) {
	name, id := which(m)
	return c.changeMembers(ctx, api.SubjectMemberPromote, &kvpb.MemberPromoteRequest{Name: name, Id: id},
		func(now []*Member) bool { a := memberIn(now, m); return a != nil && !a.GetLearner() })
}

// UpdateMember replaces a member's addresses by those that are set in m. Addresses that are empty in m stay unchanged.
func (c *Client) UpdateMember(ctx context.Context, m *Member) (*kvpb.MembersResponse, error) {
	name, id := which(m)
	req := &kvpb.MemberUpdateRequest{Name: name, Id: id,
		PeerAddress: m.GetPeerAddress(), RouteAddress: m.GetRouteAddress(), ClientAddress: m.GetClientAddress()}
	return c.changeMembers(ctx, api.SubjectMemberUpdate, req,
		func(now []*Member) bool { a := memberIn(now, m); return a != nil && hasAddresses(a, m) })
}

// changeMembers requests a membership change. If the request times out, it cannot simply be repeated, because the repeat would
// fail if the first request took effect. So changeMembers first reads the member list, and calls the function made to find out
// whether the list already shows the change.
func (c *Client) changeMembers(ctx context.Context, subject string, req proto.Message, made func([]*Member) bool) (*kvpb.MembersResponse, error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	unanswered := false
	for pause := newBackoff(); ; {
		var resp kvpb.MembersResponse
		err := c.Call(ctx, subject, req, &resp)
		if err == nil {
			return &resp, nil
		}
		silent := api.KindOf(err) == api.KindTimeout
		unanswered = unanswered || silent
		if !unanswered {
			return nil, err
		}
		// Check the member list even if a repeated request was refused. The first request may have taken effect after the
		// previous check, and so have caused the refusal.
		now, failed := c.Members(ctx)
		switch {
		case failed == nil && made(now.GetMembers()):
			return now, nil
		case !silent:
			return nil, err
		case failed != nil || !pause.sleep(ctx, retry.BusyPause):
			return nil, transport.WithCause(api.Errorf(api.KindTimeout,
				"it may have taken effect: check the member list before retrying: %v", err), ctx)
		}
	}
}

func which(m *Member) (name string, id uint64) {
	if m.GetName() != "" {
		return m.GetName(), 0
	}
	return "", m.GetId()
}

func memberIn(all []*Member, m *Member) *Member {
	name, id := which(m)
	i := slices.IndexFunc(all, func(a *Member) bool { return (name != "" && a.GetName() == name) || (name == "" && a.GetId() == id) })
	if i < 0 {
		return nil
	}
	return all[i]
}

// hasAddresses reports whether a has the addresses that are set in m.
func hasAddresses(a, m *Member) bool {
	return same(a.GetPeerAddress(), m.GetPeerAddress()) && same(a.GetRouteAddress(), m.GetRouteAddress()) &&
		same(a.GetClientAddress(), m.GetClientAddress())
}

func same(is, want string) bool { return want == "" || is == want }
