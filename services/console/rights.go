package console

import (
	"errors"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// rootRole may do everything.
const rootRole = "root"

var everything = keyspace.Range{Lower: []byte{0}}

// rights describes a visitor's permissions. It decides only what a page requests and offers: the cluster authorizes every
// request.
type rights struct {
	enabled  bool // authentication is enabled
	root     bool
	user     *kvpb.User   // nil while authentication is disabled
	roles    []*kvpb.Role // nil for a user with the role root
	readable keyspace.Set
	writable keyspace.Set // empty in a read-only console
}

func (v *visit) rights() (*rights, error) {
	r, err := v.userRights()
	if err == nil && v.s.cfg.ReadOnly {
		r.writable = nil
	}
	return r, err
}

func (v *visit) userRights() (*rights, error) {
	status, err := v.AuthStatus(v.ctx)
	if err != nil {
		return nil, err
	}
	r := &rights{enabled: status.GetEnabled(), root: true, readable: keyspace.Set{everything}, writable: keyspace.Set{everything}}
	if status.GetUser() == "" {
		return r, nil
	}
	if r.user, err = v.User(v.ctx, status.GetUser()); errors.Is(err, client.ErrUserNotFound) {
		return r, nil // a principal of the cluster secret, which is not a user
	} else if err != nil || slices.Contains(r.user.GetRoles(), rootRole) {
		return r, err
	}
	r.root, r.roles = false, make([]*kvpb.Role, len(r.user.GetRoles()))
	if err := each(len(r.roles), func(i int) (err error) {
		r.roles[i], err = v.Role(v.ctx, r.user.GetRoles()[i])
		return err
	}); err != nil {
		return nil, err
	}
	var readable, writable []keyspace.Range
	for _, role := range r.roles {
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

func (r *rights) isRoot() bool { return r.root }

func (r *rights) readsAll() bool { return r.readable.Covers(everything) }

// MayChange reports whether a page offers to change a key that it shows.
func (r *rights) MayChange(key string) bool {
	return r.writable.Covers(keyspace.Accessed([]byte(key), nil))
}

// MayChangeAll is MayChange for every key with a prefix.
func (r *rights) MayChangeAll(prefix string) bool { return r.writable.Covers(rangeOf(prefix)) }

// MayChangeSome is MayChange for at least one key with a prefix.
func (r *rights) MayChangeSome(prefix string) bool { return r.writable.Overlaps(rangeOf(prefix)) }

// MayRevoke reports whether a page offers to revoke the lease of some keys.
func (r *rights) MayRevoke(keys []string) bool {
	return r.MayChangeSome("") && !slices.ContainsFunc(keys, func(key string) bool { return !r.MayChange(key) })
}

func rangeOf(prefix string) keyspace.Range {
	if prefix == "" {
		return everything
	}
	return keyspace.Prefix([]byte(prefix))
}

// below returns the readable ranges under a prefix, in order, and reports whether any part of the prefix is not readable.
func (r *rights) below(prefix string) (ranges []keyspace.Range, limited bool) {
	whole := rangeOf(prefix)
	for _, one := range r.readable {
		one = one.Intersect(whole)
		if !one.Empty() {
			ranges = append(ranges, one)
		}
	}
	return ranges, !r.readable.Covers(whole)
}

// bounds returns a range as the key and range end of a request.
func bounds(r keyspace.Range) (key, end []byte) {
	if r.Single() {
		return r.Lower, nil
	}
	return r.Lower, r.End()
}

// unlessDenied ignores an error that only says that the visitor may not see something.
func unlessDenied(err error) error {
	if errors.Is(err, client.ErrPermissionDenied) {
		return nil
	}
	return err
}
