package membership

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// What a request means depends on who is a member.
func TestPlanChange(t *testing.T) {
	r := &command.Roster{Version: 1, Voters: []uint64{1}, Members: []*command.Member{
		{Id: 1, Name: "one", Incarnation: 11, PeerAddress: "a:1", RouteAddress: "a:2"}, {Id: 2, PeerAddress: "b:1", StaysLearner: true},
	}}
	for name, c := range map[string]struct {
		ask  any
		want string // of the change, or the kind of error
	}{
		"a new node":                 {&kvpb.MemberAddRequest{Name: "new", Incarnation: 5, PeerAddress: "c:1"}, `add:{`},
		"a place is taken":           {&kvpb.MemberAddRequest{Name: "new", Incarnation: 5, PeerAddress: "b:1"}, `update:{id:2`},
		"another place":              {&kvpb.MemberAddRequest{PeerAddress: "c:1"}, `add:{`},
		"the same place":             {&kvpb.MemberAddRequest{PeerAddress: "b:1"}, ""},
		"the same node":              {&kvpb.MemberAddRequest{Name: "one", Incarnation: 11, PeerAddress: "a:1"}, ""},
		"removed by name":            {&kvpb.MemberRemoveRequest{Name: "one"}, `remove:1`},
		"removed by id":              {&kvpb.MemberRemoveRequest{Id: 2}, `remove:2`},
		"promoted":                   {&kvpb.MemberPromoteRequest{Id: 2}, `promote:2`},
		"nobody":                     {&kvpb.MemberPromoteRequest{Name: "nobody"}, string(api.KindNotFound)},
		"an address, the rest stays": {&kvpb.MemberUpdateRequest{Name: "one", PeerAddress: "z:1"}, `peer_address:"z:1" route_address:"a:2"`},
	} {
		change, _, err := planChange(r, c.ask)
		got := strings.ReplaceAll(change.String(), "  ", " ")
		if err != nil {
			got = string(api.KindOf(err))
		}
		if c.want == "" && change != nil || !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
