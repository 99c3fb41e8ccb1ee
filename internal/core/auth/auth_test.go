package auth

import (
	"errors"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// build applies changes in the given order, each of which must be possible.
func build(t *testing.T, changes ...*kvpb.AuthChange) *State {
	t.Helper()
	s := NewState()
	for _, c := range changes {
		r := &kvpb.AuthChangeRequest{Changes: []*kvpb.AuthChange{c}}
		if err := Check(r); err != nil {
			t.Fatalf("%v: %v", c, err)
		}
		next, _, err := Change(s, r)
		if err != nil {
			t.Fatalf("%v: %v", c, err)
		}
		s = next
	}
	return s
}

func addUser(name string) *kvpb.AuthChange {
	return &kvpb.AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: name}}}
}

func addRole(name string) *kvpb.AuthChange {
	return &kvpb.AuthChange{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: name}}}
}

func grantRole(user, role string) *kvpb.AuthChange {
	return &kvpb.AuthChange{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: user, Role: role}}}
}

func grant(role string, access kvpb.Permission_Access, key, end string) *kvpb.AuthChange {
	p := &kvpb.Permission{Access: access, Key: []byte(key), RangeEnd: []byte(end)}
	return &kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: role, Permission: p}}}
}

var enable = &kvpb.AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{TokenKey: []byte("key of the test")}}}

// users is a cluster in which alice has the given permissions.
func users(t *testing.T, permissions ...*kvpb.AuthChange) *View {
	t.Helper()
	changes := []*kvpb.AuthChange{addUser(Root), grantRole(Root, Root), addUser("alice"), addRole("r"), grantRole("alice", "r")}
	return NewView(build(t, append(append(changes, permissions...), enable)...))
}

const (
	rootID  = "1"
	aliceID = "2"
)

func TestPermit(t *testing.T) {
	v := users(t,
		grant("r", kvpb.Permission_READ, "/a", "/c"), grant("r", kvpb.Permission_READ, "/c", "/d"), // adjacent
		grant("r", kvpb.Permission_WRITE, "/b", ""), grant("r", kvpb.Permission_READWRITE, "/x", "\x00"))
	read := func(key, end string) Need { return Need{Key: []byte(key), End: []byte(end)} }
	write := func(key, end string) Need { return Need{Key: []byte(key), End: []byte(end), Write: true} }
	for _, c := range []struct {
		need Need
		may  bool
	}{
		{read("/a", ""), true}, {read("/a", "/d"), true}, {read("/a", "/d\x00"), false}, {read("/", "/b"), false},
		{read("/c", "/b"), true}, // turned around: it counts as its first key
		{read("/d", ""), false}, {read("/b", "\x00"), false}, {read("/x", "\x00"), true}, {read("/y", "\x00"), true},
		{write("/b", ""), true}, {write("/b", "/b\x00"), true}, {write("/b", "/b\x00\x00"), false}, {write("/a", ""), false},
		{write("/x/1", "/x/2"), true}, {Need{Root: true}, false},
		{Need{Lease: 7}, true}, {Need{Lease: 7, Write: true}, false}, // its keys: /a and /b
	} {
		keys := func(int64) ([][]byte, error) { return [][]byte{[]byte("/b"), []byte("/a")}, nil }
		err := v.Permit(aliceID, []Need{read("/a", ""), c.need}, keys)
		if want := c.may; (err == nil) != want || err != nil && api.KindOf(err) != api.KindPermissionDenied {
			t.Errorf("%+v: %v, allowed should be %v", c.need, err, want)
		}
		if err := errors.Join(v.Permit(rootID, []Need{c.need}, keys), v.Permit(System, []Need{c.need}, keys), (*View)(nil).Permit(Anonymous, []Need{c.need}, keys)); err != nil {
			t.Errorf("%+v: who may do everything may not: %v", c.need, err)
		}
		for _, nobody := range []string{Anonymous, Gateway, "3", "0", "alice"} {
			if err := v.Permit(nobody, []Need{c.need}, keys); api.KindOf(err) != api.KindUnauthenticated {
				t.Errorf("%+v by %q: %v", c.need, nobody, err)
			}
		}
	}
}

func TestSubjects(t *testing.T) {
	for _, c := range []struct {
		key, end string
		subjects []string
		deny     int
	}{
		{"\x00", "\x00", []string{"kvprogress", "kvtail.>", "kvwatch.>"}, 0},
		{"/", "0", []string{"kvprogress", "kvtail.>", "kvwatch.>"}, 4},
		{"/db/", "/db0", []string{"kvprogress", "kvtail.key.db.%", "kvtail.key.db.>", "kvtail.under.db", "kvtail.under.db.>", "kvwatch.db.%", "kvwatch.db.>"}, 0},
		{"/db", "/dc", []string{"kvprogress", "kvtail.key.db", "kvtail.key.db.>", "kvtail.under.db", "kvtail.under.db.>", "kvwatch.db", "kvwatch.db.>"}, 0},
		{"/db", "/db/x", []string{"kvprogress", "kvtail.key.db", "kvwatch.db"}, 0},
		// A star in a key is no wildcard in a permission.
		{"/*", "", []string{"kvprogress", "kvtail.key.%2A", "kvwatch.%2A"}, 0},
		{"/*/", "/*0", []string{"kvprogress", "kvtail.key.%2A.%", "kvtail.key.%2A.>", "kvtail.under.%2A", "kvtail.under.%2A.>", "kvwatch.%2A.%", "kvwatch.%2A.>"}, 0},
		{"db", "", []string{"kvprogress", "kvtail.key.~.db", "kvwatch.~.db"}, 0},
	} {
		got := users(t, grant("r", kvpb.Permission_READ, c.key, c.end)).Subjects(aliceID)
		if !slices.Equal(got.Allow, c.subjects) || len(got.Deny) != c.deny {
			t.Errorf("%q to %q: %q, denied %q, want %q", c.key, c.end, got.Allow, got.Deny, c.subjects)
		}
	}
	if got := users(t, grant("r", kvpb.Permission_WRITE, "/db/", "/db0")).Subjects(aliceID); len(got.Allow) != 1 {
		t.Errorf("who may only write may subscribe to %q", got)
	}
}

func TestTokens(t *testing.T) {
	v, now := users(t), int64(1_800_000_000)
	alice := v.Users["alice"]
	token := v.Token(alice, now+60)
	if u, err := v.Holder(token, now); err != nil || u.Name != "alice" {
		t.Fatalf("%v, %v", u, err)
	}
	later, _, err := Change(v.State, &kvpb.AuthChangeRequest{Changes: []*kvpb.AuthChange{{Change: &kvpb.AuthChange_SetLogin{SetLogin: &kvpb.Login{Name: "alice"}}}}})
	must.OK(t, err)
	other := users(t)
	other.Settings.TokenKey = []byte("another key")
	for name, c := range map[string]struct {
		v     *View
		token string
		now   int64
	}{
		"expired":                {v, token, now + 60},
		"of another cluster":     {other, token, now},
		"after another password": {NewView(later), token, now},
		"of another user":        {v, "1" + token[1:], now},
		"cut":                    {v, token[:len(token)-1], now},
		"empty":                  {v, "", now},
		"dots":                   {v, "...", now},
	} {
		if u, err := c.v.Holder(c.token, c.now); api.KindOf(err) != api.KindUnauthenticated {
			t.Errorf("a token %s: %v, %v", name, u, err)
		}
	}
}
