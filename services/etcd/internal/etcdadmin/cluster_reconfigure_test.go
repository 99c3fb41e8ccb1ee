package etcdadmin

import (
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// membersOf are members with the ids from 1 on: v votes and answers, x votes and does not
// answer, l is a learner.
func membersOf(kinds string) (all []*kvpb.Member) {
	for i, kind := range kinds {
		all = append(all, &kvpb.Member{Id: uint64(i + 1), PeerAddress: fmt.Sprintf("node-%d:1", i+1), Reachable: kind != 'x', Learner: kind == 'l'})
	}
	return all
}

func TestChecksOfChanges(t *testing.T) {
	add := func(url string) func([]*kvpb.Member) error {
		return func(m []*kvpb.Member) error { return mayAdd(m, []string{url}) }
	}
	remove := func(id uint64) func([]*kvpb.Member) error {
		return func(m []*kvpb.Member) error { return mayRemove(m, id) }
	}
	update := func(id uint64, url string) func([]*kvpb.Member) error {
		return func(m []*kvpb.Member) error { return mayUpdate(m, id, []string{url}) }
	}
	promote := func(id uint64) func([]*kvpb.Member) error {
		return func(m []*kvpb.Member) error { return mayPromote(m, id) }
	}
	const used, free = "http://node-1:1", "http://node-9:1"
	for _, c := range []struct {
		name, members string
		may           func([]*kvpb.Member) error
		want          error
	}{
		{"add to one", "v", add(free), nil},
		{"add to two", "vv", add(free), nil},
		{"add to two of three", "vvx", add(free), rpctypes.ErrGRPCUnhealthy},
		{"add to four of five", "vvvvx", add(free), nil},
		{"add to three of five", "vvvxx", add(free), rpctypes.ErrGRPCUnhealthy},
		{"add what is there", "vvv", add(used), rpctypes.ErrGRPCPeerURLExist},
		{"add what is there to two of three", "vvx", add(used), rpctypes.ErrGRPCUnhealthy},
		{"add a second learner", "vvvl", add(free), rpctypes.ErrGRPCTooManyLearners},
		{"add the learner again", "lvvv", add(used), rpctypes.ErrGRPCPeerURLExist},
		{"remove nobody", "vvv", remove(9), rpctypes.ErrGRPCMemberNotFound},
		{"remove the last", "v", remove(1), errNotEnoughStarted},
		{"remove the last voter", "vl", remove(1), errNotEnoughStarted},
		{"remove a learner of two of three", "vvxl", remove(4), nil},
		{"remove one of three", "vvv", remove(1), nil},
		{"remove one of two", "vv", remove(1), nil},
		{"remove the one that is away", "vvx", remove(3), nil},
		{"remove another than that", "vvx", remove(1), rpctypes.ErrGRPCUnhealthy},
		{"remove one of four of five", "vvvvx", remove(1), nil},
		{"update nobody", "vvv", update(9, free), rpctypes.ErrGRPCMemberNotFound},
		{"update to the same", "vvv", update(1, used), nil},
		{"update to another's", "vvv", update(2, used), rpctypes.ErrGRPCPeerURLExist},
		{"update", "vvx", update(2, free), nil},
		{"promote nobody", "vvv", promote(9), rpctypes.ErrGRPCMemberNotFound},
		{"promote a voter", "vvv", promote(1), rpctypes.ErrGRPCMemberNotLearner},
		{"promote", "vvvl", promote(4), nil},
	} {
		if err := c.may(membersOf(c.members)); err != c.want {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

func TestPeerAddress(t *testing.T) {
	for url, want := range map[string]string{
		"http://node-1:7000": "node-1:7000", "http://[::1]:1": "[::1]:1",
		"https://node-1:1": "", "unix://node-1:1": "", "http://:1": "", "http://node-1:": "", "http://node-1:0": "",
		"http://node-1:65536": "", "http://a@node-1:1": "", "http://node-1:1?a": "", "http://node-1:1#a": "",
	} {
		got, err := peerAddress(types.MustNewURLs([]string{url}))
		if got != want || (err == nil) != (want != "") || err != nil && status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %q, %v", url, got, err)
		}
	}
	if _, err := peerAddress(types.MustNewURLs([]string{"http://a:1", "http://b:1"})); err == nil {
		t.Error("two are taken")
	}
}
