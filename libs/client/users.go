package client

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Login is a user's name and credentials: a Password, which only the nodes see, Nkeys, or both. A user needs neither to log in
// with a client certificate whose common name is the user's name.
type Login = kvpb.Login

// AuthChange is a change of users or roles. Create one with AddUser or a similar function, and pass it to Client.ChangeUsers.
type AuthChange = kvpb.AuthChange

// AddUser adds a user without roles.
func AddUser(l *Login) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: l}}
}

// SetLogin replaces all ways in which a user can log in, and ends its connections.
//
// Users without the role root can change their own password. That must be the only change in the request, and l must have
// Password, CurrentPassword, and the Nkeys that Client.User lists.
func SetLogin(l *Login) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_SetLogin{SetLogin: l}}
}

// DeleteUser deletes a user, and ends its connections.
func DeleteUser(name string) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_DeleteUser{DeleteUser: &kvpb.NameOnly{Name: name}}}
}

// GrantRole gives a user a role.
func GrantRole(user, role string) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: user, Role: role}}}
}

// RevokeRole takes a role away from a user.
func RevokeRole(user, role string) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_RevokeRole{RevokeRole: &kvpb.UserRole{User: user, Role: role}}}
}

// AddRole adds a role without permissions.
func AddRole(name string) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: name}}}
}

// DeleteRole deletes a role and takes it from all users.
func DeleteRole(name string) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_DeleteRole{DeleteRole: &kvpb.NameOnly{Name: name}}}
}

// Access is what a role may do with a span.
type Access = kvpb.Permission_Access

// What a role may do.
const (
	MayRead      = kvpb.Permission_READ
	MayWrite     = kvpb.Permission_WRITE
	MayReadWrite = kvpb.Permission_READWRITE
)

// GrantSpan lets a role read or write the keys of a span. It replaces the role's earlier permission for exactly that span.
func GrantSpan(role string, a Access, s Span) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_Grant{Grant: onSpan(role, a, s)}}
}

// RevokeSpan takes away what was granted for exactly this span.
func RevokeSpan(role string, s Span) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_Revoke{Revoke: onSpan(role, MayRead, s)}}
}

func onSpan(role string, a Access, s Span) *kvpb.RolePermission {
	return &kvpb.RolePermission{Role: role, Permission: &kvpb.Permission{Access: a, Key: s.key, RangeEnd: s.end}}
}

// EnableUsers enables authentication, so that every client must log in. There must be a user root with the role root.
func EnableUsers() *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{}}}
}

// DisableUsers disables authentication, so that every client that is admitted may do everything. The change is refused with
// ErrBadRequest if protected mode would then close a listener to other machines: see ForceDisableUsers.
func DisableUsers() *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_Disable{Disable: &kvpb.Switch{}}}
}

// ForceDisableUsers is like DisableUsers, but accepts that clients on other machines are locked out.
func ForceDisableUsers() *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_Disable{Disable: &kvpb.Switch{Force: true}}}
}

// ChangeUsers applies changes of users and roles, in order and atomically. The nodes that the response lists in Behind have not
// confirmed the changes in time. They may still serve events and serializable reads with the old permissions.
//
// If a change closes the connections of this client's own user, it also closes this client's connection, often before the reply
// arrives. The client then reconnects and repeats the request. If the change sets a new password for that user, reconnecting
// requires a nats.UserInfoHandler that returns the new password. If the client can no longer log in, the error is
// ErrUnauthenticated, or ErrTimeout if the change may have taken effect.
func (c *Client) ChangeUsers(ctx context.Context, changes ...*AuthChange) (*kvpb.AuthChangeResponse, error) {
	var resp kvpb.AuthChangeResponse
	if err := c.Call(ctx, api.SubjectAuthChange, &kvpb.AuthChangeRequest{Changes: changes}, &resp); err != nil {
		return nil, err
	}
	return &resp, nil
}

// Users lists all users and roles.
func (c *Client) Users(ctx context.Context) (*kvpb.AuthListResponse, error) {
	return c.authList(ctx, &kvpb.AuthListRequest{})
}

// User returns one user. All users may ask about themselves.
func (c *Client) User(ctx context.Context, name string) (*kvpb.User, error) {
	resp, err := c.authList(ctx, &kvpb.AuthListRequest{User: name})
	if err == nil && len(resp.GetUsers()) != 1 {
		err = api.Errorf(api.KindUserNotFound, "there is no user %q", name)
	}
	if err != nil {
		return nil, err
	}
	return resp.GetUsers()[0], nil
}

// Role returns one role. All users may ask about their own roles.
func (c *Client) Role(ctx context.Context, name string) (*kvpb.Role, error) {
	resp, err := c.authList(ctx, &kvpb.AuthListRequest{Role: name})
	if err == nil && len(resp.GetRoles()) != 1 {
		err = api.Errorf(api.KindRoleNotFound, "there is no role %q", name)
	}
	if err != nil {
		return nil, err
	}
	return resp.GetRoles()[0], nil
}

func (c *Client) authList(ctx context.Context, req *kvpb.AuthListRequest) (*kvpb.AuthListResponse, error) {
	var resp kvpb.AuthListResponse
	if err := c.Call(ctx, api.SubjectAuthList, req, &resp); err != nil {
		return nil, err
	}
	return &resp, nil
}

// AuthStatus returns whether authentication is enabled, and this client's user.
func (c *Client) AuthStatus(ctx context.Context) (*kvpb.AuthStatusResponse, error) {
	var resp kvpb.AuthStatusResponse
	if err := c.Call(ctx, api.SubjectAuthStatus, &kvpb.AuthStatusRequest{}, &resp); err != nil {
		return nil, err
	}
	return &resp, nil
}

// Token exchanges a user's password for a token, and returns how long the token is valid. Pass it to nats.Token to log in without
// the password.
func (c *Client) Token(ctx context.Context, user, password string) (token string, valid time.Duration, err error) {
	var resp kvpb.LoginResponse
	if err := c.Call(ctx, api.SubjectLogin, &kvpb.LoginRequest{Name: user, Password: password}, &resp); err != nil {
		return "", 0, err
	}
	return resp.GetToken(), millis(resp.GetLeftMillis()), nil
}
