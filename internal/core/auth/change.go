package auth

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Changed has the sorted names of the users and roles that a request has added, changed or deleted.
type Changed struct {
	Users, Roles []string
}

// Change returns the state after a request's changes, which are applied in order and atomically. s is not modified. If a change
// is not valid in that state, the error is an *api.Error.
func Change(s *State, r *kvpb.AuthChangeRequest) (*State, Changed, error) {
	c := draft{
		State: State{proto.CloneOf(s.Settings), maps.Clone(s.Users), maps.Clone(s.Roles)},
		users: map[string]bool{}, roles: map[string]bool{},
	}
	for _, one := range r.Changes {
		if err := c.change(one); err != nil {
			return nil, Changed{}, err
		}
	}
	return &c.State, Changed{slices.Sorted(maps.Keys(c.users)), slices.Sorted(maps.Keys(c.roles))}, nil
}

// draft is the new state that Change builds. It has its own maps, but shares the users and roles with the previous state, so each
// must be cloned before it is changed.
type draft struct {
	State
	users, roles map[string]bool // the names of the changed users and roles
}

func (s *draft) change(c *kvpb.AuthChange) error {
	switch c := c.Change.(type) {
	case *kvpb.AuthChange_AddUser:
		return s.addUser(c.AddUser)
	case *kvpb.AuthChange_DeleteUser:
		return s.deleteUser(c.DeleteUser.Name)
	case *kvpb.AuthChange_SetLogin:
		return s.setLogin(c.SetLogin)
	case *kvpb.AuthChange_SetLimits:
		return s.setLimits(c.SetLimits)
	case *kvpb.AuthChange_GrantRole:
		return s.grantRole(c.GrantRole)
	case *kvpb.AuthChange_RevokeRole:
		return s.revokeRole(c.RevokeRole)
	case *kvpb.AuthChange_AddRole:
		return s.addRole(c.AddRole.Name)
	case *kvpb.AuthChange_DeleteRole:
		return s.deleteRole(c.DeleteRole.Name)
	case *kvpb.AuthChange_Grant:
		return s.grant(c.Grant)
	case *kvpb.AuthChange_Revoke:
		return s.revoke(c.Revoke)
	case *kvpb.AuthChange_Enable:
		return s.enable(c.Enable)
	case *kvpb.AuthChange_Disable:
		if s.Settings.Enabled {
			s.Settings.Enabled = false
			s.Settings.Revision++
		}
		return nil
	}
	return errEmptyChange
}

var errEmptyChange = api.Errorf(api.KindBadRequest, "a change of users and roles is empty")

func (s *draft) putUser(u *command.AuthUser) {
	s.Settings.Revision++
	s.Users[u.Name], s.users[u.Name] = u, true
}

func (s *draft) putRole(r *command.AuthRole) {
	s.Settings.Revision++
	s.Roles[r.Name], s.roles[r.Name] = r, true
}

func (s *draft) addUser(l *kvpb.Login) error {
	switch {
	case s.Users[l.Name] != nil:
		return api.Errorf(api.KindUserExists, "there is a user %q already", l.Name)
	case len(s.Users) >= api.MaxUsers:
		return api.Errorf(api.KindTooLarge, "there are %d users, the most that there can be", len(s.Users))
	}
	if err := s.checkNkeys(l); err != nil {
		return err
	}
	s.Settings.LastUser++
	s.putUser(&command.AuthUser{
		Id: s.Settings.LastUser, Name: l.Name, Password: l.PasswordHash, Nkeys: l.Nkeys, Since: s.Settings.Revision + 1,
	})
	return nil
}

// checkNkeys refuses an nkey that another user has, because an nkey alone identifies its user.
func (s *draft) checkNkeys(l *kvpb.Login) error {
	if len(l.Nkeys) == 0 {
		return nil
	}
	for _, u := range s.Users {
		if u.Name != l.Name && slices.ContainsFunc(u.Nkeys, func(k string) bool { return slices.Contains(l.Nkeys, k) }) {
			return api.Errorf(api.KindBadRequest, "another user logs in with this nkey: make a new one with `kvorum user key`")
		}
	}
	return nil
}

func (s *draft) deleteUser(name string) error {
	switch {
	case s.Settings.Enabled && name == Root:
		return errRootIsNeeded
	case s.Users[name] == nil:
		return errNoUser(name)
	}
	s.Settings.Revision++
	delete(s.Users, name)
	s.users[name] = true
	return nil
}

func (s *draft) setLogin(l *kvpb.Login) error {
	u := s.Users[l.Name]
	if u == nil {
		return errNoUser(l.Name)
	}
	if err := s.checkNkeys(l); err != nil {
		return err
	}
	u = proto.CloneOf(u)
	u.Password, u.Nkeys, u.Since = l.PasswordHash, l.Nkeys, s.Settings.Revision+1
	s.putUser(u)
	return nil
}

func (s *draft) grantRole(c *kvpb.UserRole) error {
	u := s.Users[c.User]
	switch {
	case u == nil:
		return errNoUser(c.User)
	case c.Role != Root && s.Roles[c.Role] == nil:
		return errNoRole(c.Role)
	case slices.Contains(u.Roles, c.Role):
		return nil
	}
	u = proto.CloneOf(u)
	u.Roles = append(u.Roles, c.Role)
	slices.Sort(u.Roles)
	s.putUser(u)
	return nil
}

func (s *draft) revokeRole(c *kvpb.UserRole) error {
	u := s.Users[c.User]
	switch {
	case s.Settings.Enabled && c.User == Root && c.Role == Root:
		return errRootIsNeeded
	case u == nil:
		return errNoUser(c.User)
	case !slices.Contains(u.Roles, c.Role):
		return api.Errorf(api.KindRoleNotGranted, "%q does not have the role %q", c.User, c.Role)
	}
	s.putUser(without(u, c.Role))
	return nil
}

func without(u *command.AuthUser, role string) *command.AuthUser {
	u = proto.CloneOf(u)
	u.Roles = slices.DeleteFunc(u.Roles, func(r string) bool { return r == role })
	return u
}

func (s *draft) addRole(name string) error {
	switch {
	case s.Roles[name] != nil:
		return api.Errorf(api.KindRoleExists, "there is a role %q already", name)
	case len(s.Roles) >= api.MaxRoles:
		return api.Errorf(api.KindTooLarge, "there are %d roles, the most that there can be", len(s.Roles))
	}
	s.putRole(&command.AuthRole{Name: name})
	return nil
}

func (s *draft) deleteRole(name string) error {
	switch {
	case s.Settings.Enabled && name == Root:
		return errRootIsNeeded
	case s.Roles[name] == nil:
		return errNoRole(name)
	}
	s.Settings.Revision++
	delete(s.Roles, name)
	s.roles[name] = true
	for _, u := range s.Users {
		if slices.Contains(u.Roles, name) {
			s.Users[u.Name], s.users[u.Name] = without(u, name), true
		}
	}
	return nil
}

// grant gives a role a permission. If the role has a permission for exactly that range, grant replaces it.
func (s *draft) grant(c *kvpb.RolePermission) error {
	r := s.Roles[c.Role]
	if r == nil {
		return errNoRole(c.Role)
	}
	r = proto.CloneOf(r)
	i, found := slices.BinarySearchFunc(r.Permissions, c.Permission, byRange)
	switch {
	case found:
		r.Permissions[i] = c.Permission
	case len(r.Permissions) >= api.MaxRolePermissions:
		return api.Errorf(api.KindTooLarge, "the role %q has %d permissions, the most that it can have", r.Name, len(r.Permissions))
	default:
		r.Permissions = slices.Insert(r.Permissions, i, c.Permission)
	}
	s.putRole(r)
	return nil
}

func (s *draft) revoke(c *kvpb.RolePermission) error {
	r := s.Roles[c.Role]
	if r == nil {
		return errNoRole(c.Role)
	}
	i, found := slices.BinarySearchFunc(r.Permissions, c.Permission, byRange)
	if !found {
		return api.Errorf(api.KindRangeNotGranted, "the role %q has no permission for exactly this range", r.Name)
	}
	r = proto.CloneOf(r)
	r.Permissions = slices.Delete(r.Permissions, i, i+1)
	s.putRole(r)
	return nil
}

// enable enables authentication. As in etcd, that does not raise the auth revision.
func (s *draft) enable(c *kvpb.Switch) error {
	root := s.Users[Root]
	switch {
	case s.Settings.Enabled:
		return nil
	case root == nil:
		return api.Errorf(api.KindRootNotFound, "there is no user %q, who could change users afterwards: add it first, or use `kvorum auth enable`", Root)
	case !slices.Contains(root.Roles, Root):
		return api.Errorf(api.KindRootWithoutRole, "the user %q does not have the role %q: grant it first", Root, Root)
	}
	s.Settings.Enabled, s.Settings.TokenKey = true, c.TokenKey
	return nil
}

var errRootIsNeeded = api.Errorf(api.KindRootIsNeeded, "while users count, there must be a user %q with the role %q", Root, Root)

func errNoUser(name string) error {
	return api.Errorf(api.KindUserNotFound, "there is no user %q", name)
}

func errNoRole(name string) error {
	return api.Errorf(api.KindRoleNotFound, "there is no role %q", name)
}
