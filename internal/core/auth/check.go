package auth

import (
	"strings"
	"unicode"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Check returns an *api.Error for changes that are invalid in any state. It does not check the format of password hashes and
// nkeys, which needs their libraries. Passwords must already be hashed.
func Check(r *kvpb.AuthChangeRequest) error {
	switch n := len(r.GetChanges()); {
	case n == 0:
		return errEmptyChange
	case n > api.MaxAuthChanges:
		return api.Errorf(api.KindTooLarge, "%d changes of users and roles in one request, more than %d", n, api.MaxAuthChanges)
	}
	for _, c := range r.Changes {
		if err := checkChange(c); err != nil {
			return err
		}
	}
	return nil
}

func checkChange(c *kvpb.AuthChange) error {
	switch c := c.GetChange().(type) {
	case *kvpb.AuthChange_AddUser:
		return checkLogin(c.AddUser)
	case *kvpb.AuthChange_SetLogin:
		return checkLogin(c.SetLogin)
	case *kvpb.AuthChange_SetLimits:
		return checkLimits(c.SetLimits)
	case *kvpb.AuthChange_AddRole:
		return checkName("role", c.AddRole.GetName())
	case *kvpb.AuthChange_Grant:
		return checkPermission(c.Grant.GetPermission())
	case *kvpb.AuthChange_Revoke:
		return checkPermission(c.Revoke.GetPermission())
	case nil:
		return errEmptyChange
	}
	return nil // the other changes only name users and roles, which Change looks up
}

func checkLogin(l *kvpb.Login) error {
	if err := checkName("user", l.GetName()); err != nil {
		return err
	}
	if l.Password != "" || l.CurrentPassword != "" {
		return api.Errorf(api.KindBadRequest, "the password is not hashed")
	}
	return nil
}

func checkName(what, name string) error {
	switch {
	case name == "":
		return api.Errorf(api.KindBadRequest, "the %s name is empty", what)
	case len(name) > api.MaxUserNameBytes:
		return api.Errorf(api.KindTooLarge, "the %s name has %d bytes, more than %d", what, len(name), api.MaxUserNameBytes)
	case strings.ContainsFunc(name, unicode.IsControl):
		return api.Errorf(api.KindBadRequest, "the %s name %q contains control characters", what, name)
	}
	return nil
}

func checkPermission(p *kvpb.Permission) error {
	switch {
	case p == nil:
		return api.Errorf(api.KindBadRequest, "the permission is missing")
	case len(p.Key) == 0:
		return api.Errorf(api.KindBadKey, "the permission has no key")
	case len(p.Key) > api.MaxKeyBytes+1 || len(p.RangeEnd) > api.MaxKeyBytes+1:
		return api.Errorf(api.KindBadKey, "the permission has a key of more than %d bytes", api.MaxKeyBytes)
	case keyspace.Empty(p.Key, p.RangeEnd):
		return api.Errorf(api.KindBadRequest, "the permission's range ends at %q, before it begins at %q", p.RangeEnd, p.Key)
	case p.Access < kvpb.Permission_READ || p.Access > kvpb.Permission_READWRITE:
		return api.Errorf(api.KindBadRequest, "invalid access %d: must be read, write or readwrite", p.Access)
	}
	return nil
}
