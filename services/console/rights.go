package console

import (
	"errors"
	"slices"

	"github.com/kvorum/kvorum/internal/keyspace"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// rootRole may do everything.
const rootRole = "root"

var everything = keyspace.Range{Lower: []byte{0}}

// rights is what a visitor may do. It only decides what a page asks for and offers: the
// cluster authorizes every request.
type rights struct {
	enabled  bool // authentication
	root     bool
	user     *kvpb.User   // nil while authentication is disabled
	roles    []*kvpb.Role // of a user who is not root
	readable keyspace.Set
}

func (v *visit) rights() (*rights, error) {
	status, err := v.AuthStatus(v.ctx)
	if err != nil && api.KindOf(err) != api.KindUnknownOperation { // a release without users
		return nil, err
	}
	r := &rights{enabled: status.GetEnabled(), root: true, readable: keyspace.Set{everything}}
	if status.GetUser() == "" {
		return r, nil
	}
	if r.user, err = v.User(v.ctx, status.GetUser()); errors.Is(err, client.ErrUserNotFound) {
		return r, nil // the cluster secret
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
	var ranges []keyspace.Range
	for _, role := range r.roles {
		for _, p := range role.GetPermissions() {
			if p.GetAccess() != client.MayWrite {
				ranges = append(ranges, keyspace.Accessed(p.GetKey(), p.GetRangeEnd()))
			}
		}
	}
	r.readable = keyspace.Merge(ranges)
	return r, nil
}

func (r *rights) isRoot() bool { return r.root }

func (r *rights) readsAll() bool { return r.readable.Covers(everything) }

// below returns the readable ranges of a prefix, in order, and whether they leave out any of it.
func (r *rights) below(prefix string) (ranges []keyspace.Range, limited bool) {
	whole := everything
	if prefix != "" {
		whole = keyspace.Prefix([]byte(prefix))
	}
	for _, one := range r.readable {
		if one = one.Intersect(whole); !one.Empty() {
			ranges = append(ranges, one)
		}
	}
	return ranges, !r.readable.Covers(whole)
}

// bounds returns a range as requests have it.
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
