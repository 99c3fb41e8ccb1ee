package mvcc

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func setLogin(name, hash string, nkeys ...string) *kvpb.AuthChange {
	return &kvpb.AuthChange{Change: &kvpb.AuthChange_SetLogin{SetLogin: &kvpb.Login{Name: name, PasswordHash: []byte(hash), Nkeys: nkeys}}}
}

func TestOwnPassword(t *testing.T) {
	f := withUsers(t)
	f.apply(enableUsers)
	since := func() uint64 { return f.Published().Auth.Users["alice"].Since }
	asAlice := func(verified uint64, changes ...*kvpb.AuthChange) *api.Error {
		c := by("2", authCommand(changes...))
		c.VerifiedSince = verified
		return f.apply(c).Results[0][0].Err
	}
	denied := func(what string, verified uint64, changes ...*kvpb.AuthChange) {
		t.Helper()
		before := f.Published().Auth
		if err := asAlice(verified, changes...); err == nil || err.Kind != api.KindPermissionDenied || f.Published().Auth != before {
			t.Errorf("%s: %v", what, err)
		}
	}
	reset := func(change *kvpb.AuthChange) {
		t.Helper()
		if err := f.apply(by("1", authCommand(change))).Results[0][0].Err; err != nil {
			t.Fatal(err)
		}
	}

	reset(setLogin("root", "old"))
	reset(setLogin("alice", "old", "key"))
	denied("in cluster version 1", since(), setLogin("alice", "new", "key"))
	raise, err := roster.NextVersion(f.Published().Roster, f.Published().Roster)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.apply(by("system", &command.Command{Op: &command.Command_Change{Change: raise}})).Results[0][0].Err; err != nil {
		t.Fatal(err)
	}

	grantRoot := &kvpb.AuthChange{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: "alice", Role: "root"}}}
	denied("another user's", since(), setLogin("root", "new"))
	denied("another user's, with that user's revision", f.Published().Auth.Users["root"].Since, setLogin("root", "new"))
	denied("together with another change", since(), setLogin("alice", "new", "key"), grantRoot)
	denied("unverified", 0, setLogin("alice", "new", "key"))
	denied("removing the password", since(), setLogin("alice", "", "key"))
	denied("adding a key", since(), setLogin("alice", "new", "key", "other"))
	denied("removing a key", since(), setLogin("alice", "new"))

	inFlight := since()
	reset(setLogin("alice", "reset", "key"))
	denied("verified before a reset", inFlight, setLogin("alice", "new", "key"))

	if err := asAlice(since(), setLogin("alice", "new", "key")); err != nil || string(f.Published().Auth.Users["alice"].Password) != "new" {
		t.Errorf("the own password: %v", err)
	}
	reset(setLogin("alice", "", "key"))
	denied("without a password", since(), setLogin("alice", "new", "key"))
}
