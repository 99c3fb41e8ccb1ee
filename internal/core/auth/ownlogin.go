package auth

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// OwnLogin returns the new credentials if the request's only change is a set_login by which a user without the role root changes
// their own credentials. Otherwise it returns nil. From cluster version 2 on, PermitOwnLogin authorizes such a request instead of
// Permit.
func (v *View) OwnLogin(principal string, r *kvpb.AuthChangeRequest) *kvpb.Login {
	if len(r.GetChanges()) != 1 {
		return nil
	}
	u, l := v.User(principal), r.Changes[0].GetSetLogin()
	if u == nil || l == nil || l.Name != u.Name || v.rightsOf(u).root {
		return nil
	}
	return l
}

// PermitOwnLogin checks a user's change of their own credentials, as returned by OwnLogin. It allows the change only if it just
// replaces an existing password.
//
// verifiedSince identifies the credentials that the leader verified for the request. They must
// still be current, so that a request in flight cannot undo an administrator's password reset.
func (v *View) PermitOwnLogin(l *kvpb.Login, verifiedSince uint64) error {
	var reason string
	switch u := v.Users[l.Name]; {
	case len(u.Password) == 0:
		reason = "has no password, and only root may set one"
	case len(l.PasswordHash) == 0:
		reason = "may not remove their password"
	case !slices.Equal(l.Nkeys, u.Nkeys):
		reason = "may not change their nkeys"
	case verifiedSince == 0 || verifiedSince != u.Since:
		reason = "must give the correct current_password, and the new password unhashed"
	default:
		return nil
	}
	return api.Errorf(api.KindPermissionDenied, "%q %s", l.Name, reason)
}
