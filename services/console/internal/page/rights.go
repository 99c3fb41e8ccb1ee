package page

import (
	"errors"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// RootRole may do everything.
const RootRole = "root"

var everything = keyspace.Range{Lower: []byte{0}}

// Rights describes a visitor's permissions. It decides only what a page requests and offers: the cluster authorizes every
// request.
type Rights struct {
	Enabled  bool // authentication is enabled
	Root     bool
	UserName *kvpb.User   // nil while authentication is disabled
	Roles    []*kvpb.Role // nil for a user with the role root
	readable keyspace.Set
	writable keyspace.Set // empty in a read-only console
}

func (v *Visit) Rights() (*Rights, error) {
	r, err := v.userRights()
	if err == nil && v.Site.ReadOnly {
		r.writable = nil
	}
	return r, err
}

func (v *Visit) userRights() (*Rights, error) {
	status, err := v.AuthStatus(v.Ctx)
	if err != nil {
		return nil, err
	}
	r := &Rights{Enabled: status.GetEnabled(), Root: true, readable: keyspace.Set{everything}, writable: keyspace.Set{everything}}
	if status.GetUser() == "" {
		return r, nil
	}
	if r.UserName, err = v.User(v.Ctx, status.GetUser()); errors.Is(err, client.ErrUserNotFound) {
		return r, nil // a principal of the cluster secret, which is not a user
	} else if err != nil || slices.Contains(r.UserName.GetRoles(), RootRole) {
		return r, err
	}
	r.Root, r.Roles = false, make([]*kvpb.Role, len(r.UserName.GetRoles()))
	if err := Each(len(r.Roles), func(i int) (err error) {
		r.Roles[i], err = v.Role(v.Ctx, r.UserName.GetRoles()[i])
		return err
	}); err != nil {
		return nil, err
	}
	var readable, writable []keyspace.Range
	for _, role := range r.Roles {
		for _, p := range role.GetPermissions() {
			keys := keyspace.Accessed(p.GetKey(), p.GetRangeEnd())
			if p.GetAccess() != client.MayWrite {
				readable = append(readable, keys)
			}
			if p.GetAccess() != client.MayRead {
				writable = append(writable, keys)
			}
		}
	}
	r.readable, r.writable = keyspace.Merge(readable), keyspace.Merge(writable)
	return r, nil
}

func (r *Rights) IsRoot() bool { return r.Root }

func (r *Rights) ReadsAll() bool { return r.readable.Covers(everything) }

// MayChange reports whether a page offers to change a key that it shows.
func (r *Rights) MayChange(key string) bool {
	return r.writable.Covers(keyspace.Accessed([]byte(key), nil))
}

// MayChangeAll is MayChange for every key with a prefix.
func (r *Rights) MayChangeAll(prefix string) bool { return r.writable.Covers(rangeOf(prefix)) }

// MayChangeSome is MayChange for at least one key with a prefix.
func (r *Rights) MayChangeSome(prefix string) bool { return r.writable.Overlaps(rangeOf(prefix)) }

// MayRevoke reports whether a page offers to revoke the lease of some keys.
func (r *Rights) MayRevoke(keys []string) bool {
	return r.MayChangeSome("") && !slices.ContainsFunc(keys, func(key string) bool { return !r.MayChange(key) })
}

func rangeOf(prefix string) keyspace.Range {
	if prefix == "" {
		return everything
	}
	return keyspace.Prefix([]byte(prefix))
}

// Below returns the readable ranges under a prefix, in order, and reports whether any part of the prefix is not readable.
func (r *Rights) Below(prefix string) (ranges []keyspace.Range, limited bool) {
	whole := rangeOf(prefix)
	for _, one := range r.readable {
		one = one.Intersect(whole)
		if !one.Empty() {
			ranges = append(ranges, one)
		}
	}
	return ranges, !r.readable.Covers(whole)
}

// Bounds returns a range as the key and range end of a request.
func Bounds(r keyspace.Range) (key, end []byte) {
	if r.Single() {
		return r.Lower, nil
	}
	return r.Lower, r.End()
}

// UnlessDenied ignores an error that only says that the visitor may not see something.
func UnlessDenied(err error) error {
	if errors.Is(err, client.ErrPermissionDenied) {
		return nil
	}
	return err
}
