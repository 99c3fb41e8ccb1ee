package auth

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Backup returns the changes that recreate the state's users and roles in an empty state. It leaves out the key that signs
// tokens, because a restore would otherwise make old tokens valid again.
func (s *State) Backup() []*kvpb.AuthChange {
	var all []*kvpb.AuthChange
	for _, name := range slices.Sorted(maps.Keys(s.Roles)) {
		all = append(all, &kvpb.AuthChange{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: name}}})
		for _, p := range s.Roles[name].Permissions {
			all = append(all, &kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: name, Permission: p}}})
		}
	}
	users := slices.SortedFunc(maps.Values(s.Users), func(a, b *command.AuthUser) int { return cmp.Compare(a.Id, b.Id) })
	for _, u := range users {
		all = append(all, &kvpb.AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: u.Name, PasswordHash: u.Password, Nkeys: u.Nkeys}}})
		if u.Limits != nil {
			all = append(all, &kvpb.AuthChange{Change: &kvpb.AuthChange_SetLimits{SetLimits: &kvpb.UserLimits{User: u.Name, Limits: u.Limits}}})
		}
		for _, role := range u.Roles {
			all = append(all, &kvpb.AuthChange{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: u.Name, Role: role}}})
		}
	}
	if s.Settings.Enabled {
		all = append(all, &kvpb.AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{}}})
	}
	return all
}
