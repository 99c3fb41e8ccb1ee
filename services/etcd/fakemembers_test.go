package etcd

import (
	"slices"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// list is the leader's answer; other nodes may know older members.
func (f *fakeNodes) list(*nats.Msg) proto.Message {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range f.all {
		if n.Leader == n.Node {
			return proto.Clone(&kvpb.MembersResponse{Members: n.Members, ClusterVersion: 1})
		}
	}
	return &kvpb.Error{Kind: string(api.KindInternal), Message: "no leader"} // a kind that is not asked again
}

func (f *fakeNodes) add(m *nats.Msg) proto.Message {
	req := new(kvpb.MemberAddRequest)
	return f.reconfigure(m, req, func(members []*kvpb.Member) []*kvpb.Member {
		f.staysLearner = req.StaysLearner
		return append(members, &kvpb.Member{Id: 7, PeerAddress: req.PeerAddress, Learner: true})
	})
}

// keepsLearner reports whether the last member that was added stays a learner.
func (f *fakeNodes) keepsLearner() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.staysLearner
}

func (f *fakeNodes) remove(m *nats.Msg) proto.Message {
	req := new(kvpb.MemberRemoveRequest)
	return f.reconfigure(m, req, func(members []*kvpb.Member) []*kvpb.Member {
		return slices.DeleteFunc(members, func(m *kvpb.Member) bool { return m.Id == req.Id })
	})
}

func (f *fakeNodes) promote(m *nats.Msg) proto.Message {
	req := new(kvpb.MemberPromoteRequest)
	return f.reconfigure(m, req, func(members []*kvpb.Member) []*kvpb.Member {
		find(members, req.Id).Learner = false
		return members
	})
}

func (f *fakeNodes) update(m *nats.Msg) proto.Message {
	req := new(kvpb.MemberUpdateRequest)
	return f.reconfigure(m, req, func(members []*kvpb.Member) []*kvpb.Member {
		find(members, req.Id).PeerAddress = req.PeerAddress
		return members
	})
}

// reconfigure changes the members that all nodes know, unless the test has the leader
// refuse. It checks nothing: that is the gateway's part here.
func (f *fakeNodes) reconfigure(m *nats.Msg, req proto.Message, how func([]*kvpb.Member) []*kvpb.Member) (answer proto.Message) {
	if err := proto.Unmarshal(m.Data, req); err != nil {
		return &kvpb.Error{Kind: string(api.KindInternal), Message: err.Error()}
	}
	f.change(func(all []*kvpb.StatusResponse) {
		if f.refuse != nil {
			answer = f.refuse(all)
			return
		}
		next := &kvpb.MembersResponse{Members: how(all[0].Members)}
		answer = proto.Clone(next)
		for _, n := range all {
			n.Members = next.Members
		}
	})
	return answer
}

func find(members []*kvpb.Member, id uint64) *kvpb.Member {
	return members[slices.IndexFunc(members, func(m *kvpb.Member) bool { return m.Id == id })]
}
