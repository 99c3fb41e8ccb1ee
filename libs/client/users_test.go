package client

import (
	"errors"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// TestChangeUsers: a change has an id, so that it is made once, and says what was meant.
func TestChangeUsers(t *testing.T) {
	g := guard(t, map[string][]string{"root": nil})
	want := &kvpb.AuthChangeRequest{Changes: []*kvpb.AuthChange{
		{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: "bob", Password: "pw"}}},
		{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: "db", Permission: &kvpb.Permission{
			Access: kvpb.Permission_READWRITE, Key: []byte("/db/"), RangeEnd: []byte("/db0")}}}},
		{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: "bob", Role: "db"}}},
	}}
	g.serve(t, api.SubjectAuthChange, func(m *nats.Msg) (proto.Message, *api.Error) {
		got := &kvpb.AuthChangeRequest{}
		if err := proto.Unmarshal(m.Data, got); err != nil || !proto.Equal(got, want) || m.Header.Get(api.HeaderMsgID) == "" {
			t.Errorf("%v %v %v", m.Header, got, err)
		}
		return &kvpb.AuthChangeResponse{Enabled: true, Behind: []string{"node-2"}}, nil
	})
	g.serve(t, api.SubjectAuthList, func(m *nats.Msg) (proto.Message, *api.Error) {
		req := &kvpb.AuthListRequest{}
		if err := proto.Unmarshal(m.Data, req); err != nil {
			t.Error(err)
		}
		if req.User != "bob" {
			return &kvpb.AuthListResponse{}, nil
		}
		return &kvpb.AuthListResponse{Users: []*kvpb.User{{Name: "bob"}}}, nil
	})
	c, err := Connect(within(t, patience), g.url("root:root"))
	must.OK(t, err)
	defer c.Close()
	resp, err := c.ChangeUsers(within(t, patience), AddUser(&Login{Name: "bob", Password: "pw"}), GrantSpan("db", MayReadWrite, Prefix("/db/")), GrantRole("bob", "db"))
	if err != nil || len(resp.GetBehind()) != 1 {
		t.Errorf("%v, %v", resp, err)
	}
	if u, err := c.User(within(t, patience), "bob"); err != nil || u.GetName() != "bob" {
		t.Errorf("%v, %v", u, err)
	}
	if _, err := c.Role(within(t, patience), "none"); !errors.Is(err, ErrRoleNotFound) {
		t.Errorf("%v", err)
	}
}
