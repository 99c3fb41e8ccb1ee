package etcd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
)

// What cannot be done is refused with the codes and texts that clients know, and
// after the checks that etcd makes first.
func TestRefusals(t *testing.T) {
	g := startGateway(t, newFakeNodes(t).url)
	const cluster, maintenance, auth = "/etcdserverpb.Cluster/", "/etcdserverpb.Maintenance/", "/etcdserverpb.Auth/"
	unimplemented := func(text string) error { return status.Error(codes.Unimplemented, text) }
	full := &authpb.Permission{Key: []byte("b"), RangeEnd: []byte("c")}
	for _, c := range []struct {
		method string
		req    proto.Message
		want   error
	}{
		{cluster + "MemberAdd", &pb.MemberAddRequest{}, rpctypes.ErrGRPCMemberBadURLs},
		{cluster + "MemberAdd", &pb.MemberAddRequest{PeerURLs: []string{"http://node-9"}}, rpctypes.ErrGRPCMemberBadURLs},
		{cluster + "MemberAdd", &pb.MemberAddRequest{PeerURLs: []string{"http://node-1:7222"}}, rpctypes.ErrGRPCPeerURLExist},
		{cluster + "MemberAdd", &pb.MemberAddRequest{PeerURLs: []string{"http://node-1:7222", "http://node-9:1"}}, rpctypes.ErrGRPCPeerURLExist},
		{cluster + "MemberAdd", &pb.MemberAddRequest{PeerURLs: []string{"https://node-9:1"}}, status.Error(codes.InvalidArgument, "kvorum: a node has one peer URL, of the form http://HOST:PORT, not https://node-9:1")},
		{cluster + "MemberRemove", &pb.MemberRemoveRequest{ID: 99}, rpctypes.ErrGRPCMemberNotFound},
		{cluster + "MemberUpdate", &pb.MemberUpdateRequest{ID: 99}, rpctypes.ErrGRPCMemberNotFound},
		{cluster + "MemberUpdate", &pb.MemberUpdateRequest{ID: 11, PeerURLs: []string{"http://node-2:7222"}}, rpctypes.ErrGRPCPeerURLExist},
		{cluster + "MemberUpdate", &pb.MemberUpdateRequest{ID: 11}, rpctypes.ErrGRPCMemberBadURLs},
		{cluster + "MemberUpdate", &pb.MemberUpdateRequest{ID: 11, PeerURLs: []string{"http://:1"}}, status.Error(codes.InvalidArgument, "kvorum: a node has one peer URL, of the form http://HOST:PORT, not http://:1")},
		{cluster + "MemberPromote", &pb.MemberPromoteRequest{ID: 99}, rpctypes.ErrGRPCMemberNotFound},
		{cluster + "MemberPromote", &pb.MemberPromoteRequest{ID: 11}, rpctypes.ErrGRPCMemberNotLearner},

		{maintenance + "Alarm", &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_CORRUPT}, unimplemented("kvorum: only the NOSPACE alarm")},
		{maintenance + "Alarm", &pb.AlarmRequest{Action: 7}, unimplemented("kvorum: unknown alarm action 7")},
		{maintenance + "Downgrade", &pb.DowngradeRequest{Version: "x"}, rpctypes.ErrGRPCWrongDowngradeVersionFormat},
		{maintenance + "Downgrade", &pb.DowngradeRequest{Version: "3"}, rpctypes.ErrGRPCWrongDowngradeVersionFormat},
		{maintenance + "Downgrade", &pb.DowngradeRequest{Version: "3.5.0"}, rpctypes.ErrGRPCInvalidDowngradeTargetVersion},
		{maintenance + "Downgrade", &pb.DowngradeRequest{Version: "3.7"}, rpctypes.ErrGRPCInvalidDowngradeTargetVersion},
		{maintenance + "Downgrade", &pb.DowngradeRequest{Version: "3.6"}, unimplemented("kvorum: downgrade is not supported")},
		{maintenance + "Downgrade", &pb.DowngradeRequest{Action: pb.DowngradeRequest_ENABLE, Version: "3.6.1"}, unimplemented("kvorum: downgrade is not supported")},
		{maintenance + "Downgrade", &pb.DowngradeRequest{Action: 7}, status.Error(codes.Unknown, "etcdserver: unknown method")},

		{auth + "AuthEnable", &pb.AuthEnableRequest{}, etcdauth.ErrNoKey},
		{auth + "Authenticate", &pb.AuthenticateRequest{Name: "root"}, rpctypes.ErrGRPCAuthNotEnabled},
		{auth + "UserAdd", &pb.AuthUserAddRequest{}, rpctypes.ErrGRPCUserEmpty},
		{auth + "UserGet", &pb.AuthUserGetRequest{}, rpctypes.ErrGRPCUserNotFound},
		{auth + "UserDelete", &pb.AuthUserDeleteRequest{}, rpctypes.ErrGRPCUserNotFound},
		{auth + "UserChangePassword", &pb.AuthUserChangePasswordRequest{}, rpctypes.ErrGRPCUserNotFound},
		{auth + "UserGrantRole", &pb.AuthUserGrantRoleRequest{}, rpctypes.ErrGRPCUserNotFound},
		{auth + "UserRevokeRole", &pb.AuthUserRevokeRoleRequest{}, rpctypes.ErrGRPCUserNotFound},
		{auth + "RoleAdd", &pb.AuthRoleAddRequest{}, rpctypes.ErrGRPCRoleEmpty},
		{auth + "RoleGet", &pb.AuthRoleGetRequest{}, rpctypes.ErrGRPCRoleNotFound},
		{auth + "RoleDelete", &pb.AuthRoleDeleteRequest{}, rpctypes.ErrGRPCRoleNotFound},
		{auth + "RoleRevokePermission", &pb.AuthRoleRevokePermissionRequest{}, rpctypes.ErrGRPCRoleNotFound},
		{auth + "RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{}, rpctypes.ErrGRPCPermissionNotGiven},
		{auth + "RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Perm: &authpb.Permission{}}, rpctypes.ErrGRPCInvalidAuthMgmt},
		{auth + "RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Perm: &authpb.Permission{Key: []byte("b"), RangeEnd: []byte("a")}}, rpctypes.ErrGRPCInvalidAuthMgmt},
		{auth + "RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Perm: full}, rpctypes.ErrGRPCRoleNotFound},
	} {
		err := g.conn.Invoke(testContext(t), c.method, c.req, &pb.AuthEnableResponse{})
		got, want := status.Convert(err), status.Convert(c.want)
		if got.Code() != want.Code() || !strings.HasPrefix(got.Message(), want.Message()) || want.Code() != codes.Unimplemented && got.Message() != want.Message() {
			t.Errorf("%s %v:\n got %v\nwant %v", c.method, c.req, err, c.want)
		}
	}
}

// What an etcd without users answers.
func TestAuthIsOff(t *testing.T) {
	g, ctx := startGateway(t, newFakeNodes(t).url), testContext(t)
	if a, err := g.client.AuthStatus(ctx); err != nil || a.Enabled || a.AuthRevision != 1 || a.Header.Revision != 42 || a.Header.ClusterId != 5 {
		t.Errorf("status: %v %v", a, err)
	}
	if _, err := g.client.AuthDisable(ctx); err != nil {
		t.Errorf("disable: %v", err)
	}
	if u, err := g.client.UserList(ctx); err != nil || len(u.Users) > 0 {
		t.Errorf("users: %v %v", u, err)
	}
	if r, err := g.client.RoleList(ctx); err != nil || len(r.Roles) > 0 {
		t.Errorf("roles: %v %v", r, err)
	}
}

func TestMemberList(t *testing.T) {
	nodes := newFakeNodes(t)
	g, ctx := startGateway(t, nodes.url), testContext(t)
	list, err := g.client.MemberList(ctx)
	if err != nil {
		t.Fatal(err)
	}
	url := "http://" + g.address
	if len(list.Members) != 3 || list.Header.MemberId != 11 || list.Header.Revision != 0 {
		t.Fatalf("%v", list)
	}
	if m := list.Members[1]; m.ID != 12 || m.Name != "node-2" || m.IsLearner || !slices.Equal(m.ClientURLs, []string{url}) || !slices.Equal(m.PeerURLs, []string{"http://node-2:7222"}) {
		t.Errorf("%v", m)
	}
	// A client that looks for endpoints stays at the gateway.
	if err := g.client.Sync(ctx); err != nil || !slices.Contains(g.client.Endpoints(), url) {
		t.Errorf("sync: %v, %v", g.client.Endpoints(), err)
	}
	if _, err := g.client.MemberList(ctx); err != nil {
		t.Errorf("after the sync: %v", err)
	}
	nodes.change(func(all []*kvpb.StatusResponse) { all[0].Members = all[0].Members[:1] }) // it is behind
	for _, linearizable := range []bool{true, false} {
		list, err := pb.NewClusterClient(g.conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable})
		if err != nil || len(list.Members) != 3 {
			t.Errorf("from a node that is behind, linearizable %v: %v, %v", linearizable, list, err)
		}
	}
	nodes.lead("")
	for linearizable, want := range map[bool]codes.Code{true: codes.Internal, false: codes.OK} {
		_, err := pb.NewClusterClient(g.conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable})
		if status.Code(err) != want {
			t.Errorf("without a quorum, linearizable %v: %v", linearizable, err)
		}
	}
}

// Every gateway speaks for the leader, as etcdctl wants it of one of its endpoints.
func TestStatus(t *testing.T) {
	nodes := newFakeNodes(t)
	g, ctx := startGateway(t, nodes.url), testContext(t)
	check := func(when string, member, leader uint64, errors ...string) {
		t.Helper()
		s, err := g.client.Status(ctx, g.address)
		if err != nil {
			t.Fatal(err)
		}
		if s.Header.MemberId != member || s.Leader != leader || !slices.Equal(s.Errors, errors) {
			t.Errorf("%s: %v", when, s)
		}
		if s.Version != "3.7.5" || s.StorageVersion != "3.7.0" || s.DbSize != 4096 || s.DbSizeQuota != 4596 || s.RaftIndex != 101 || s.RaftAppliedIndex != 100 || s.RaftTerm != 3 || s.IsLearner {
			t.Errorf("%s: %v", when, s)
		}
	}
	check("with a leader", 12, 12)
	nodes.lead("")
	check("without one", 11, 0, "etcdserver: no leader")
	nodes.lead("node-3")
	nodes.change(func(all []*kvpb.StatusResponse) { all[0].Alarms = []string{string(api.KindNoSpace)} })
	check("with an alarm", 13, 13, (&pb.AlarmMember{MemberID: 11, Alarm: pb.AlarmType_NOSPACE}).String())
}

func TestAlarms(t *testing.T) {
	nodes := newFakeNodes(t)
	g, ctx := startGateway(t, nodes.url), testContext(t)
	nodes.change(func(all []*kvpb.StatusResponse) {
		all[1].Alarms = []string{string(api.KindNoLeader), string(api.KindNoSpace)}
		all[2].Alarms = []string{string(api.KindCorrupt)}
	})
	const all, full, corrupt = pb.AlarmType_NONE, pb.AlarmType_NOSPACE, pb.AlarmType_CORRUPT
	for _, c := range []struct {
		action pb.AlarmRequest_AlarmAction
		member uint64
		alarm  pb.AlarmType
		want   string
		code   codes.Code
	}{
		{pb.AlarmRequest_GET, 0, all, "12 NOSPACE, 13 CORRUPT", codes.OK},
		{pb.AlarmRequest_GET, 0, full, "12 NOSPACE", codes.OK},
		{pb.AlarmRequest_GET, 12, corrupt, "13 CORRUPT", codes.OK}, // etcd does not look at the member either
		{pb.AlarmRequest_DEACTIVATE, 11, full, "", codes.OK},
		{pb.AlarmRequest_DEACTIVATE, 12, corrupt, "", codes.OK},
		{pb.AlarmRequest_DEACTIVATE, 12, full, "", codes.OK}, // it lasts all the same
		{pb.AlarmRequest_GET, 0, full, "12 NOSPACE", codes.OK},
		{pb.AlarmRequest_ACTIVATE, 12, all, "", codes.OK},
	} {
		resp, err := pb.NewMaintenanceClient(g.conn).Alarm(ctx, &pb.AlarmRequest{Action: c.action, MemberID: c.member, Alarm: c.alarm})
		var got []string
		for _, a := range resp.GetAlarms() {
			got = append(got, fmt.Sprint(a.MemberID, " ", a.Alarm))
		}
		if status.Code(err) != c.code || strings.Join(got, ", ") != c.want {
			t.Errorf("%s %d %s: %q %v", c.action, c.member, c.alarm, got, err)
		}
	}
}

// As etcdctl does it: a member leads, the endpoint says, and is asked to hand over.
func TestMoveLeader(t *testing.T) {
	nodes := newFakeNodes(t)
	g, ctx := startGateway(t, nodes.url), testContext(t)
	if _, err := g.client.MoveLeader(ctx, 13); err != nil {
		t.Fatal(err)
	}
	if s, err := g.client.Status(ctx, g.address); err != nil || s.Leader != 13 || s.Header.MemberId != 13 {
		t.Errorf("%v %v", s, err)
	}
	move := func(target uint64) error {
		_, err := pb.NewMaintenanceClient(g.conn).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: target})
		return err
	}
	if err := move(99); !same(err, rpctypes.ErrGRPCBadLeaderTransferee) {
		t.Errorf("to nobody: %v", err)
	}
	nodes.lead("")
	if err := move(11); !same(err, rpctypes.ErrGRPCNotLeader) {
		t.Errorf("without a leader: %v", err)
	}
}

// One call has all nodes give disk space back.
func TestDefragment(t *testing.T) {
	nodes := newFakeNodes(t)
	g, ctx := startGateway(t, nodes.url), testContext(t)
	if _, err := g.client.Defragment(ctx, g.address); err != nil {
		t.Error(err)
	}
	nodes.mu.Lock()
	defer nodes.mu.Unlock()
	if slices.Sort(nodes.defragmented); !slices.Equal(nodes.defragmented, []string{"node-1", "node-2", "node-3"}) {
		t.Errorf("asked: %v", nodes.defragmented)
	}
}

func TestNothingToDo(t *testing.T) {
	g, ctx := startGateway(t, newFakeNodes(t).url), testContext(t)
	if d, err := pb.NewMaintenanceClient(g.conn).Downgrade(ctx, &pb.DowngradeRequest{Action: pb.DowngradeRequest_CANCEL}); err != nil || d.Version != "3.7" {
		t.Errorf("downgrade: %v %v", d, err)
	}
}
