package auth

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// What is wrong with a change is told, and then nothing of the request takes effect.
func TestRefusedChanges(t *testing.T) {
	nkey := func(name string) *kvpb.AuthChange {
		return &kvpb.AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: name, Nkeys: []string{"key"}}}}
	}
	s := build(t, addUser(Root), grantRole(Root, Root), addRole("r"), nkey("alice"), enable)
	role := func(name string) *kvpb.NameOnly { return &kvpb.NameOnly{Name: name} }
	for _, c := range []struct {
		change *kvpb.AuthChange
		kind   api.Kind
	}{
		{addUser("alice"), api.KindUserExists},
		{nkey("bob"), api.KindBadRequest},
		{addRole("r"), api.KindRoleExists},
		{grantRole("bob", "r"), api.KindUserNotFound},
		{&kvpb.AuthChange{Change: &kvpb.AuthChange_SetLogin{SetLogin: &kvpb.Login{Name: "bob"}}}, api.KindUserNotFound},
		{grantRole("alice", "none"), api.KindRoleNotFound},
		{grant("none", kvpb.Permission_READ, "k", ""), api.KindRoleNotFound},
		{&kvpb.AuthChange{Change: &kvpb.AuthChange_DeleteUser{DeleteUser: role(Root)}}, api.KindRootIsNeeded},
		{&kvpb.AuthChange{Change: &kvpb.AuthChange_DeleteRole{DeleteRole: role(Root)}}, api.KindRootIsNeeded},
		{&kvpb.AuthChange{Change: &kvpb.AuthChange_DeleteRole{DeleteRole: role("none")}}, api.KindRoleNotFound},
		{&kvpb.AuthChange{Change: &kvpb.AuthChange_RevokeRole{RevokeRole: &kvpb.UserRole{User: Root, Role: Root}}}, api.KindRootIsNeeded},
		{&kvpb.AuthChange{Change: &kvpb.AuthChange_RevokeRole{RevokeRole: &kvpb.UserRole{User: "alice", Role: "r"}}}, api.KindRoleNotGranted},
		{&kvpb.AuthChange{Change: &kvpb.AuthChange_Revoke{Revoke: &kvpb.RolePermission{Role: "r", Permission: &kvpb.Permission{Key: []byte("k")}}}}, api.KindRangeNotGranted},
	} {
		users, revision := len(s.Users), s.Settings.Revision
		_, _, err := Change(s, &kvpb.AuthChangeRequest{Changes: []*kvpb.AuthChange{addUser("carol"), c.change}})
		if api.KindOf(err) != c.kind || len(s.Users) != users || s.Settings.Revision != revision {
			t.Errorf("%v: %v, want %s, and nothing changed", c.change, err, c.kind)
		}
	}
	for _, c := range []struct {
		change *kvpb.AuthChange
		kind   api.Kind
	}{
		{addUser(""), api.KindBadRequest}, {addRole("a\x00"), api.KindBadRequest}, {&kvpb.AuthChange{}, api.KindBadRequest},
		{grant("r", kvpb.Permission_READ, "", ""), api.KindBadKey}, {grant("r", kvpb.Permission_READ, "b", "a"), api.KindBadRequest},
		{grant("r", 7, "b", ""), api.KindBadRequest},
	} {
		if err := Check(&kvpb.AuthChangeRequest{Changes: []*kvpb.AuthChange{c.change}}); api.KindOf(err) != c.kind {
			t.Errorf("%v: %v, want %s", c.change, err, c.kind)
		}
	}
}

func TestRoleIsGrantedOnce(t *testing.T) {
	s := build(t, addUser("alice"), addRole("r"), grantRole("alice", "r"), grantRole("alice", "r"))
	if roles := s.Users["alice"].Roles; len(roles) != 1 {
		t.Errorf("alice has the roles %q", roles)
	}
}
