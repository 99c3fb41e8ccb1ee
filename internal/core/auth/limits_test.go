package auth

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func setLimits(user string, l *kvpb.Limits) *kvpb.AuthChange {
	return &kvpb.AuthChange{Change: &kvpb.AuthChange_SetLimits{SetLimits: &kvpb.UserLimits{User: user, Limits: l}}}
}

func TestBackupKeepsLimits(t *testing.T) {
	limits := &kvpb.Limits{Connections: 1, Watches: 2, Leases: 3, Rate: 4, WriteRate: 5}
	saved := build(t, addUser("alice"), addUser("bob"), setLimits("alice", limits))
	restored := build(t, saved.Backup()...)
	if alice, bob := restored.Users["alice"], restored.Users["bob"]; !proto.Equal(alice.Limits, limits) || bob.Limits != nil {
		t.Errorf("the restored users are %v and %v", alice, bob)
	}
}

func TestLimitsOfChanges(t *testing.T) {
	type changes = []*kvpb.AuthChange
	name, key := strings.Repeat("n", api.MaxUserNameBytes), strings.Repeat("k", api.MaxKeyBytes+1)
	most := slices.Repeat(changes{addRole("r")}, api.MaxAuthChanges)
	read := func(key, end string) changes { return changes{grant("r", kvpb.Permission_READ, key, end)} }
	for what, c := range map[string]struct {
		valid, invalid changes
		kind           api.Kind
	}{
		"fewest changes": {most[:1], nil, api.KindBadRequest},
		"most changes":   {most, append(most, addRole("r")), api.KindTooLarge},
		"user name":      {changes{addUser(name)}, changes{addUser(name + "n")}, api.KindTooLarge},
		"role name":      {changes{addRole(name)}, changes{addRole(name + "n")}, api.KindTooLarge},
		"key":            {read(key, ""), read(key+"k", ""), api.KindBadKey},
		"range end":      {read("a", key), read("a", key+"k"), api.KindBadKey},
		"no permission":  {read("a", ""), changes{{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: "r"}}}}, api.KindBadRequest},
	} {
		if err := Check(&kvpb.AuthChangeRequest{Changes: c.valid}); err != nil {
			t.Errorf("%s: the valid request: %v", what, err)
		}
		if err := Check(&kvpb.AuthChangeRequest{Changes: c.invalid}); api.KindOf(err) != c.kind {
			t.Errorf("%s: %v, want %s", what, err, c.kind)
		}
	}
}
