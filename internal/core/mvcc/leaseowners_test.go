package mvcc

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestLimitOfLeases(t *testing.T) {
	f := withUsers(t)
	f.apply(enableUsers)
	want := func(kind api.Kind, c *command.Command) {
		t.Helper()
		if r := f.apply(c).Results[0][0]; r.Err == nil && kind != "" || r.Err != nil && r.Err.Kind != kind {
			t.Fatalf("%v: %v, want %q", c, r.Err, kind)
		}
	}
	limit := func(user string, n int64) *command.Command {
		set := &kvpb.UserLimits{User: user, Limits: &kvpb.Limits{Leases: n}}
		return by("1", authCommand(&kvpb.AuthChange{Change: &kvpb.AuthChange_SetLimits{SetLimits: set}}))
	}
	leases := func(p *Published) int64 { return p.LeasesOf(p.Auth.Users["alice"]) }

	want(api.KindUnavailable, limit("alice", 2))
	want("", by("2", grantCommand(1))) // it has no owner
	for r := f.Published().Roster; r.Version < 6; r = f.Published().Roster {
		next, err := roster.NextVersion(r, r)
		must(t, err)
		want("", by("system", &command.Command{Op: &command.Command_Change{Change: next}}))
	}
	want(api.KindBadRequest, limit("root", 2))
	want(api.KindBadRequest, limit("alice", -1))
	want(api.KindUserNotFound, limit("bob", 2))

	want("", by("2", grantCommand(2))) // it counts for a later limit
	want("", limit("alice", 2))
	before := f.Published()
	third := by("2", grantCommand(4))
	third.MsgId = "third"
	if r := f.apply(by("2", grantCommand(3)), third).Results[0]; r[0].Err != nil || r[1].Err == nil || r[1].Err.RetryAfter == 0 {
		t.Fatalf("two grants in one entry, with room for one: %v, %v", r[0].Err, r[1].Err)
	}
	want("", by("1", grantCommand(5)))
	want("", by("2", &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("/a"), Lease: 3}}}))
	m, err := Open(f.node.State(), f.Published().Index)
	must(t, err)
	reopened := m.Published()
	if leases(before) != 1 || leases(f.Published()) != 2 || leases(reopened) != 2 {
		t.Errorf("alice has %d leases before, %d now and %d after a restart, want 1, 2 and 2", leases(before), leases(f.Published()), leases(reopened))
	}

	want("", by("2", revokeCommand(1)))
	want(api.KindOverloaded, third)
	want("", by("1", revokeCommand(3)))
	want("", third) // its refusal was not remembered
	want("", limit("alice", 0))
	if f.Published().Auth.Users["alice"].Limits != nil {
		t.Error("a user without limits has a message for them")
	}
	want("", by("2", grantCommand(6)))
}
