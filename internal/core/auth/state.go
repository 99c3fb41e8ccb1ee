package auth

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// State is the users and roles as of one log entry. It is immutable, including everything that it refers to: a change creates a
// new State.
type State struct {
	Settings *command.AuthSettings
	Users    map[string]*command.AuthUser // by name
	Roles    map[string]*command.AuthRole // by name
}

// NewState returns the state of a cluster without users.
func NewState() *State {
	return &State{Settings: &command.AuthSettings{Revision: 1}, Users: map[string]*command.AuthUser{}, Roles: map[string]*command.AuthRole{}}
}

// List returns users and roles as clients see them: one user, one role, or all of them.
func (s *State) List(ask *kvpb.AuthListRequest) (*kvpb.AuthListResponse, error) {
	resp := &kvpb.AuthListResponse{}
	if ask.User != "" {
		u := s.Users[ask.User]
		if u == nil {
			return nil, errNoUser(ask.User)
		}
		resp.Users = []*kvpb.User{shown(u)}
	}
	if ask.Role != "" {
		r := s.Roles[ask.Role]
		if r == nil {
			return nil, errNoRole(ask.Role)
		}
		resp.Roles = []*kvpb.Role{{Name: r.Name, Permissions: r.Permissions}}
	}
	if ask.User != "" || ask.Role != "" {
		return resp, nil
	}
	for _, u := range s.Users {
		resp.Users = append(resp.Users, shown(u))
	}
	for _, r := range s.Roles {
		resp.Roles = append(resp.Roles, &kvpb.Role{Name: r.Name, Permissions: r.Permissions})
	}
	slices.SortFunc(resp.Users, func(a, b *kvpb.User) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(resp.Roles, func(a, b *kvpb.Role) int { return cmp.Compare(a.Name, b.Name) })
	return resp, nil
}

func shown(u *command.AuthUser) *kvpb.User {
	return &kvpb.User{Name: u.Name, Roles: u.Roles, Nkeys: u.Nkeys, NoPassword: len(u.Password) == 0, Limits: u.Limits}
}

// byRange is the order of a role's permissions.
func byRange(a, b *kvpb.Permission) int {
	return cmp.Or(bytes.Compare(a.Key, b.Key), bytes.Compare(a.RangeEnd, b.RangeEnd))
}
