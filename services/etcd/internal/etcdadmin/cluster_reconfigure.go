package etcdadmin

import (
	"net/url"
	"slices"
	"strconv"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The functions below repeat etcd's checks of membership changes, on the leader's member list. They check in etcd's order,
// because a client sees only the first error.

// errNotEnoughStarted has the code Unknown, which etcd really returns, instead of the code that rpctypes declares.
var errNotEnoughStarted = status.Error(codes.Unknown, status.Convert(rpctypes.ErrGRPCMemberNotEnoughStarted).Message())

// mayAdd checks whether a member may be added. The reachable voters must be a quorum of the enlarged cluster, unless the cluster
// has a single voter.
func mayAdd(members []*kvpb.Member, urls []string) error {
	switch voters, answer := countVoters(members); {
	case voters > 1 && answer < quorum(voters+1):
		return rpctypes.ErrGRPCUnhealthy
	case usesAny(members, urls):
		return rpctypes.ErrGRPCPeerURLExist
	case len(members) > voters: // etcd checks this only for a new learner, but here every member joins as one
		return rpctypes.ErrGRPCTooManyLearners
	}
	return nil
}

// mayRemove allows removing a reachable voter only if enough others are reachable.
func mayRemove(members []*kvpb.Member, id uint64) error {
	m := findMember(members, id)
	switch voters, answer := countVoters(members); {
	case m == nil:
		return rpctypes.ErrGRPCMemberNotFound
	case m.Learner:
		return nil
	case voters == 1:
		return errNotEnoughStarted
	case m.Reachable && answer-1 < quorum(voters-1):
		return rpctypes.ErrGRPCUnhealthy
	}
	return nil
}

func mayUpdate(members []*kvpb.Member, id uint64, urls []string) error {
	if findMember(members, id) == nil {
		return rpctypes.ErrGRPCMemberNotFound
	}
	others := slices.DeleteFunc(slices.Clone(members), func(m *kvpb.Member) bool { return m.Id == id })
	if usesAny(others, urls) {
		return rpctypes.ErrGRPCPeerURLExist
	}
	return nil
}

func mayPromote(members []*kvpb.Member, id uint64) error {
	switch m := findMember(members, id); {
	case m == nil:
		return rpctypes.ErrGRPCMemberNotFound
	case !m.Learner:
		return rpctypes.ErrGRPCMemberNotLearner
	}
	return nil
}

func quorum(voters int) int { return voters/2 + 1 }

// countVoters counts the voters, and those of them that the leader reaches.
func countVoters(members []*kvpb.Member) (voters, answer int) {
	for _, m := range members {
		if !m.Learner {
			voters++
			if m.Reachable {
				answer++
			}
		}
	}
	return voters, answer
}

func findMember(members []*kvpb.Member, id uint64) *kvpb.Member {
	if i := slices.IndexFunc(members, func(m *kvpb.Member) bool { return m.Id == id }); i >= 0 {
		return members[i]
	}
	return nil
}

func peerURL(m *kvpb.Member) string { return "http://" + m.PeerAddress }

func usesAny(members []*kvpb.Member, urls []string) bool {
	return slices.ContainsFunc(members, func(m *kvpb.Member) bool { return slices.Contains(urls, peerURL(m)) })
}

// peerAddress returns the host and port in a member's peer URLs. There must be exactly one URL, with the scheme http.
func peerAddress(urls types.URLs) (string, error) {
	if len(urls) == 1 {
		u := urls[0]
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if u == (url.URL{Scheme: "http", Host: u.Host}) && u.Hostname() != "" && err == nil && port > 0 {
			return u.Host, nil
		}
	}
	return "", status.Errorf(codes.InvalidArgument, "kvorum: a node has one peer URL, of the form http://HOST:PORT, not %s", urls)
}
