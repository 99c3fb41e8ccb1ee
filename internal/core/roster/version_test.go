package roster_test

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func apply(t *testing.T, r *command.Roster, changes ...*command.Change) *command.Roster {
	t.Helper()
	for _, c := range changes {
		var err error
		r, err = roster.Change(r, c)
		must.OK(t, err)
	}
	return r
}

func nextVersion(t *testing.T, r, ready *command.Roster) *command.Change {
	t.Helper()
	c, err := roster.NextVersion(r, ready)
	must.OK(t, err)
	return c
}

func TestRaiseKeepsMembers(t *testing.T) {
	r := apply(t, nil, found(1, 1, 2, 3), remove(3), add(4, "n4"))
	r = apply(t, r, nextVersion(t, r, found(2, 1, 2, 4).GetFound()))
	if r.Version != 2 || len(r.Members) != 3 || !slices.Equal(r.Voters, []uint64{1, 2}) || !slices.Equal(r.Removed, []uint64{3}) {
		t.Errorf("after the raise: %v", r)
	}
}

func TestRaiseNeedsEveryMember(t *testing.T) {
	r := apply(t, nil, found(1, 1, 2))
	if _, err := roster.NextVersion(r, found(2, 1).GetFound()); api.KindOf(err) != api.KindUnavailable {
		t.Errorf("a member has not confirmed: %v", err)
	}
	raise := nextVersion(t, r, r)
	if _, err := roster.Change(apply(t, r, add(3, "n3")), raise); api.KindOf(err) != api.KindUnavailable {
		t.Errorf("a member joined meanwhile: %v", err)
	}
	if _, err := roster.Change(apply(t, r, raise), raise); api.KindOf(err) != api.KindBadRequest {
		t.Errorf("raised twice: %v", err)
	}
	if _, err := roster.Change(r, found(2, 1, 2)); api.KindOf(err) != api.KindBadRequest {
		t.Errorf("founded again with version 2: %v", err)
	}
}

func TestUID(t *testing.T) {
	cluster := func(incarnation uint64) *command.Roster {
		ready := found(roster.Version, 1, 2).GetFound()
		ready.Members[1].Incarnation = incarnation
		r := apply(t, nil, nextVersion(t, nil, ready))
		return apply(t, r, nextVersion(t, r, ready))
	}
	a, b := cluster(7), cluster(9)
	if len(a.Uid) != 32 || a.Uid == b.Uid {
		t.Errorf("clusters with the same names have the UIDs %q and %q", a.Uid, b.Uid)
	}
	if later := apply(t, a, add(3, "n3"), promote(3), remove(2)); later.Uid != a.Uid {
		t.Errorf("changing members changed the UID from %q to %q", a.Uid, later.Uid)
	}
}
