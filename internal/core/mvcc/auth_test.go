package mvcc

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func authCommand(changes ...*kvpb.AuthChange) *command.Command {
	return &command.Command{Op: &command.Command_Auth{Auth: &kvpb.AuthChangeRequest{Changes: changes}}}
}

// withUsers is a state in which root is the user 1, and alice, the user 2, may read and
// write /a.
func withUsers(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	found := &command.Roster{Version: roster.VersionAuth, Members: []*command.Member{{Id: 1, Name: "n"}}, Voters: []uint64{1}}
	login := func(name string) *kvpb.AuthChange {
		return &kvpb.AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: name}}}
	}
	role := func(user, role string) *kvpb.AuthChange {
		return &kvpb.AuthChange{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: user, Role: role}}}
	}
	a := &kvpb.RolePermission{Role: "a", Permission: &kvpb.Permission{Access: kvpb.Permission_READWRITE, Key: []byte("/a")}}
	for i, r := range f.apply(
		&command.Command{Op: &command.Command_Change{Change: &command.Change{Change: &command.Change_Found{Found: found}}}},
		authCommand(login(auth.Root), role(auth.Root, auth.Root), login("alice"),
			&kvpb.AuthChange{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: "a"}}},
			&kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: a}}, role("alice", "a")),
	).Results[0] {
		if r.Err != nil {
			t.Fatalf("command %d: %v", i, r.Err)
		}
	}
	return f
}

// A role that does not fit into a row is refused. Writing it would stop every node.
func TestOversizedRole(t *testing.T) {
	f := withUsers(t)
	for batch, want := range []api.Kind{"", api.KindTooLarge} {
		var grants []*kvpb.AuthChange
		for i := range 100 {
			p := &kvpb.Permission{Access: kvpb.Permission_READ, Key: fmt.Appendf(nil, "/%d/%04000d", batch, i)}
			grants = append(grants, &kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: "a", Permission: p}}})
		}
		if err := f.apply(authCommand(grants...)).Results[0][0].Err; (err == nil) != (want == "") || err != nil && err.Kind != want {
			t.Fatalf("batch %d: %v, want %q", batch, err, want)
		}
	}
	if n := len(f.Published().Auth.Roles["a"].Permissions); n != 101 {
		t.Errorf("the role has %d permissions, want 101", n)
	}
}

var enableUsers = authCommand(&kvpb.AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{TokenKey: []byte("k")}}})

func by(principal string, c *command.Command) *command.Command {
	c = proto.CloneOf(c)
	c.Principal = principal
	return c
}

// TestWritesAreJudgedWhenApplied: what counts is the state at the command, also within an
// entry, and after the state is opened again.
func TestWritesAreJudgedWhenApplied(t *testing.T) {
	f := withUsers(t)
	revoked := by("1", authCommand(&kvpb.AuthChange{Change: &kvpb.AuthChange_RevokeRole{RevokeRole: &kvpb.UserRole{User: "alice", Role: "a"}}}))
	want := []api.Kind{"", "", api.KindUnauthenticated, "", api.KindPermissionDenied, api.KindPermissionDenied, "", "", api.KindPermissionDenied}
	for i, r := range f.apply(
		putCommand("/a", nil), enableUsers, putCommand("/a", nil),
		by("2", putCommand("/a", nil)), by("2", putCommand("/b", nil)), by("2", revoked), by("1", putCommand("/b", nil)),
		revoked, by("2", putCommand("/a", nil)),
	).Results[0] {
		var kind api.Kind
		if r.Err != nil {
			kind = r.Err.Kind
		}
		if kind != want[i] {
			t.Errorf("command %d: %v, want %q", i, r.Err, want[i])
		}
	}
	again, err := Open(f.node.State(), f.Published().Index)
	if err != nil {
		t.Fatal(err)
	}
	if err := again.Published().Permit("2", []auth.Need{{Key: []byte("/a")}}); api.KindOf(err) != api.KindPermissionDenied {
		t.Errorf("after opening the state again, alice reads what was taken away: %v", err)
	}
	if err := again.Published().Permit("1", []auth.Need{{Key: []byte("/a")}}); err != nil {
		t.Errorf("after opening the state again, root may not read: %v", err)
	}
}

// TestRepeatedWhileUsersBeginToCount: a client whose connection ended because it must log
// in now repeats its write as another principal.
func TestRepeatedWhileUsersBeginToCount(t *testing.T) {
	f := withUsers(t)
	write := putCommand("/a", nil)
	write.MsgId = "once"
	f.apply(write, enableUsers)
	if r := f.apply(by("2", write)).Results[0][0]; !r.Duplicate {
		t.Errorf("the write took effect twice: %+v", r)
	}
	if r := f.apply(by("1", write)).Results[0][0]; !r.Duplicate {
		t.Errorf("the write took effect twice: %+v", r)
	}
}

// TestLeaseOfOthers: a lease ends all of its keys, so who may not write one of them may not
// use it. It ends by itself all the same.
func TestLeaseOfOthers(t *testing.T) {
	f := withUsers(t)
	grant := &command.Command{Op: &command.Command_LeaseGrant{LeaseGrant: &kvpb.LeaseGrantRequest{Id: 7, TtlMillis: 10_000}}}
	attach := func(key string) *command.Command {
		return &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte(key), Lease: 7}}}
	}
	revoke := &command.Command{Op: &command.Command_LeaseRevoke{LeaseRevoke: &kvpb.LeaseRevokeRequest{Id: 7}}}
	expire := &command.Command{Op: &command.Command_Expire{Expire: &command.Expire{Lease: 7, Granted: uint64(store.At(f.Published().Index+1, 1))}}}
	results := f.apply(enableUsers, by("2", grant), by("2", attach("/a")), by("1", attach("/b")), by("2", attach("/a")), by("2", revoke), expire, by("1", revoke)).Results[0]
	for i, denied := range []bool{false, false, false, false, true, true, false, true} { // the last finds no lease
		if (results[i].Err != nil) != denied {
			t.Errorf("command %d: %v", i, results[i].Err)
		}
	}
}
