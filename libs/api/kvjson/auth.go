package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var accesses = []string{kvpb.Permission_READ: "read", kvpb.Permission_WRITE: "write", kvpb.Permission_READWRITE: "readwrite"}

// auth reads or writes the fields of the messages about users and roles. It returns false if m is of another type.
func (f fields) auth(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.AuthStatusRequest:
	case *kvpb.AuthStatusResponse:
		f.bool("enabled", &m.Enabled, always)
		f.uint64("auth_revision", &m.AuthRevision, always)
		f.string("user", &m.User, filled)
		message(f, "limits", &m.Limits)
		f.int64("watches", &m.Watches, filled)
		f.int64("connections", &m.Connections, filled)
		f.int64("leases", &m.Leases, filled)
	case *kvpb.AuthListRequest:
		f.string("user", &m.User, filled)
		f.string("role", &m.Role, filled)
	case *kvpb.AuthListResponse:
		messages(f, "users", &m.Users, always)
		messages(f, "roles", &m.Roles, always)
	case *kvpb.User:
		f.string("name", &m.Name, always)
		f.strings("roles", &m.Roles, always)
		f.strings("nkeys", &m.Nkeys, filled)
		f.bool("no_password", &m.NoPassword, filled)
		message(f, "limits", &m.Limits)
	case *kvpb.Role:
		f.string("name", &m.Name, always)
		messages(f, "permissions", &m.Permissions, always)
	case *kvpb.Permission:
		enum(f, "access", &m.Access, always, accesses)
		f.keys(&m.Key, &m.RangeEnd, always)
	case *kvpb.LoginRequest:
		f.string("name", &m.Name, filled)
		f.string("password", &m.Password, filled)
		f.bool("certificate", &m.Certificate, filled)
		f.bool("accept_expiring", &m.AcceptExpiring, filled)
	case *kvpb.LoginResponse:
		f.string("token", &m.Token, always)
		f.millis("left", &m.LeftMillis, always)
		f.bool("expiring", &m.Expiring, filled)
	default:
		return f.authChange(m)
	}
	return true
}

// authChange reads or writes the fields of changes to users and roles. It returns false if m is of another type.
func (f fields) authChange(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.AuthChangeRequest:
		messages(f, "changes", &m.Changes, always)
	case *kvpb.AuthChangeResponse:
		f.bool("enabled", &m.Enabled, always)
		f.uint64("auth_revision", &m.AuthRevision, always)
		f.strings("behind", &m.Behind, filled)
	case *kvpb.AuthChange:
		one(f, "add_user", m.GetAddUser(), func(v *kvpb.Login) { m.Change = &kvpb.AuthChange_AddUser{AddUser: v} })
		one(f, "delete_user", m.GetDeleteUser(), func(v *kvpb.NameOnly) { m.Change = &kvpb.AuthChange_DeleteUser{DeleteUser: v} })
		one(f, "set_login", m.GetSetLogin(), func(v *kvpb.Login) { m.Change = &kvpb.AuthChange_SetLogin{SetLogin: v} })
		one(f, "grant_role", m.GetGrantRole(), func(v *kvpb.UserRole) { m.Change = &kvpb.AuthChange_GrantRole{GrantRole: v} })
		one(f, "revoke_role", m.GetRevokeRole(), func(v *kvpb.UserRole) { m.Change = &kvpb.AuthChange_RevokeRole{RevokeRole: v} })
		one(f, "add_role", m.GetAddRole(), func(v *kvpb.NameOnly) { m.Change = &kvpb.AuthChange_AddRole{AddRole: v} })
		one(f, "delete_role", m.GetDeleteRole(), func(v *kvpb.NameOnly) { m.Change = &kvpb.AuthChange_DeleteRole{DeleteRole: v} })
		one(f, "grant", m.GetGrant(), func(v *kvpb.RolePermission) { m.Change = &kvpb.AuthChange_Grant{Grant: v} })
		one(f, "revoke", m.GetRevoke(), func(v *kvpb.RolePermission) { m.Change = &kvpb.AuthChange_Revoke{Revoke: v} })
		one(f, "enable", m.GetEnable(), func(v *kvpb.Switch) { m.Change = &kvpb.AuthChange_Enable{Enable: v} })
		one(f, "disable", m.GetDisable(), func(v *kvpb.Switch) { m.Change = &kvpb.AuthChange_Disable{Disable: v} })
		one(f, "set_limits", m.GetSetLimits(), func(v *kvpb.UserLimits) { m.Change = &kvpb.AuthChange_SetLimits{SetLimits: v} })
		f.hasOne("a change of users or roles")
	case *kvpb.Login:
		f.string("name", &m.Name, always)
		f.string("password", &m.Password, filled)
		f.bytes("password_hash", &m.PasswordHash, filled)
		f.strings("nkeys", &m.Nkeys, filled)
		f.string("current_password", &m.CurrentPassword, filled)
	case *kvpb.NameOnly:
		f.string("name", &m.Name, always)
	case *kvpb.UserRole:
		f.string("user", &m.User, always)
		f.string("role", &m.Role, always)
	case *kvpb.RolePermission:
		f.string("role", &m.Role, always)
		message(f, "permission", &m.Permission)
	case *kvpb.Switch: // its other field, the key that signs tokens, is set by the server
		f.bool("force", &m.Force, filled)
	default:
		return false
	}
	return true
}

func (f fields) strings(name string, v *[]string, zero bool) {
	list(f, name, v, zero, (*reader).string, (*writer).string)
}
