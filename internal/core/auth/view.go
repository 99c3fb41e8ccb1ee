package auth

import (
	"slices"
	"strconv"
	"sync"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// View checks permissions against one State. Its methods may be called from any goroutine. A nil View stands for disabled
// authentication, and allows everything.
type View struct {
	*State
	byID   map[string]*command.AuthUser
	rights sync.Map // a *rights for each user's name, computed on first use
}

// NewView returns the view of a state, or nil if authentication is disabled.
func NewView(s *State) *View {
	if !s.Settings.Enabled {
		return nil
	}
	v := &View{State: s, byID: make(map[string]*command.AuthUser, len(s.Users))}
	for _, u := range s.Users {
		v.byID[ID(u)] = u
	}
	return v
}

// ID returns the principal of a user.
func ID(u *command.AuthUser) string { return strconv.FormatUint(u.Id, 10) }

// User returns the user that a principal stands for, or nil if there is no such user, for example because it was deleted.
func (v *View) User(principal string) *command.AuthUser {
	if v == nil {
		return nil
	}
	return v.byID[principal]
}

// Name returns a principal's name for display: the user's name if it has one.
func (v *View) Name(principal string) string {
	if u := v.User(principal); u != nil {
		return u.Name
	}
	return principal
}

func (v *View) rightsOf(u *command.AuthUser) *rights {
	if r, ok := v.rights.Load(u.Name); ok {
		return r.(*rights)
	}
	r, _ := v.rights.LoadOrStore(u.Name, v.State.rights(u.Roles))
	return r.(*rights)
}

// Permit returns an *api.Error unless a principal has all the permissions in needs. The function keys lists the keys of a lease,
// and returns none if the lease does not exist.
func (v *View) Permit(principal string, needs []Need, keys func(lease int64) ([][]byte, error)) error {
	if v == nil || principal == System {
		return nil
	}
	u := v.byID[principal]
	if u == nil {
		return errNobody(principal)
	}
	r := v.rightsOf(u)
	if r.root {
		return nil
	}
	for _, n := range needs {
		if n.Lease == 0 {
			if !r.allow(n) {
				return errDenied(u, n)
			}
			continue
		}
		attached, err := keys(n.Lease)
		if err != nil {
			return err
		}
		for _, key := range attached {
			if !r.allow(Need{Key: key, Write: n.Write}) {
				return errDenied(u, n)
			}
		}
	}
	return nil
}

// PermitKeys is like Permit, but ignores the keys of leases. Its result depends only on users and roles.
func (v *View) PermitKeys(principal string, needs []Need) error {
	return v.Permit(principal, needs, func(int64) ([][]byte, error) { return nil, nil })
}

func (r *rights) allow(n Need) bool {
	switch {
	case r.root:
		return true
	case n.Root:
		return false
	case n.Backup:
		return r.backup
	case n.Any:
		return r.read.Overlaps(keyspace.Accessed(n.Key, n.End)) || r.writes.Overlaps(keyspace.Accessed(n.Key, n.End))
	case n.Write:
		return r.writes.Covers(keyspace.Accessed(n.Key, n.End))
	}
	return r.read.Covers(keyspace.Accessed(n.Key, n.End))
}

// MayList returns an error unless the principal may see the given user or role, or all of them if both are empty. A user without
// the role root may see only itself and its own roles.
func (v *View) MayList(principal, user, role string) error {
	u := v.User(principal)
	if u != nil && (user != "" || role != "") && (user == "" || user == u.Name) && (role == "" || slices.Contains(u.Roles, role)) {
		return nil
	}
	return v.Permit(principal, onlyRoot(), nil)
}

func errNobody(principal string) error {
	if principal == Anonymous {
		return api.Errorf(api.KindUnauthenticated, "nobody is logged in: give the name and password of a user, or another way to log in")
	}
	return api.Errorf(api.KindUnauthenticated, "the user who logged in does not exist any more: log in again")
}

// errDenied returns the error for a missing permission. It does not reveal the keys of a lease.
func errDenied(u *command.AuthUser, n Need) error {
	access := "read"
	if n.Write {
		access = "write"
	}
	switch {
	case n.Root:
		return api.Errorf(api.KindPermissionDenied, "only a user with the role %q may do this, and %q does not have it", Root, u.Name)
	case n.Backup:
		return api.Errorf(api.KindPermissionDenied, "a backup requires the role %q, or the role %q and read access to all keys; %q has neither role", Root, BackupRole, u.Name)
	case !n.Any && !n.NamesFirstKey && string(n.Key) == "\x00" && keyspace.Unbounded(n.End):
		return api.Errorf(api.KindPermissionDenied, "%q may not %s all keys", u.Name, access)
	case n.Any:
		return api.Errorf(api.KindPermissionDenied, "%q may not read or write any key under %q", u.Name, n.Key)
	case n.Lease != 0:
		return api.Errorf(api.KindPermissionDenied, "%q may not %s all keys of lease %016x", u.Name, access, uint64(n.Lease))
	case keyspace.Unbounded(n.End):
		return api.Errorf(api.KindPermissionDenied, "%q may not %s all keys from %q on", u.Name, access, n.Key)
	case len(n.End) > 0:
		return api.Errorf(api.KindPermissionDenied, "%q may not %s all keys from %q to before %q", u.Name, access, n.Key, n.End)
	}
	return api.Errorf(api.KindPermissionDenied, "%q may not %s %q", u.Name, access, n.Key)
}
