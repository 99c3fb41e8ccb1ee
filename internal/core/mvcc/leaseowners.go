package mvcc

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// RequireLimits refuses changes of users' limits while the cluster version is too low for them.
func RequireLimits(members *command.Roster, r *kvpb.AuthChangeRequest) error {
	if !slices.ContainsFunc(r.Changes, func(c *kvpb.AuthChange) bool { return c.GetSetLimits() != nil }) {
		return nil
	}
	return capability.UserLimits.Require(members, "a limit of a user")
}

// leaseOwners counts the leases of each user. The counts follow from the rows of leases, and are not stored.
type leaseOwners struct {
	counts    map[uint64]int64 // by the user's id
	published bool             // readers share counts, so the map must be copied before a change
}

func (o *leaseOwners) add(owner uint64, n int64) {
	if owner == 0 {
		return
	}
	if o.published {
		o.counts, o.published = maps.Clone(o.counts), false
	}
	o.counts[owner] += n
	if o.counts[owner] == 0 {
		delete(o.counts, owner)
	}
}

func (o *leaseOwners) publish() map[uint64]int64 {
	o.published = true
	return o.counts
}

func (m *Machine) openOwners(view store.View) error {
	m.owners.counts = map[uint64]int64{}
	if m.auth.Settings.LastUser == 0 || !capability.UserLimits.In(m.roster) {
		return nil
	}
	return stored.ScanLeases(view, 0, func(_ int64, l *stored.Lease) (bool, error) {
		m.owners.add(l.Owner, 1)
		return true, nil
	})
}

// errLeaseLimit refuses a lease grant by a user who has too many leases. The error is not remembered with the request's message
// id, because the same request succeeds once a lease has ended.
var errLeaseLimit = &api.Error{
	Kind: api.KindOverloaded, RetryAfter: time.Second,
	Message: "the user has reached its limit of leases: revoke some, or have it raised with `kvorum user limit`",
}

// IsLeaseLimit reports whether err refuses a lease grant because the user has reached its limit of leases.
func IsLeaseLimit(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Message == errLeaseLimit.Message
}

// own records the principal as the owner of a new lease, or fails if the user has reached its limit of leases. The user's count
// of leases is not rolled back, so the grant must not fail afterwards.
func (b *batch) own(l *stored.Lease, principal string) error {
	u := b.judge.User(principal)
	if u == nil || !capability.UserLimits.In(b.roster) {
		return nil
	}
	if limit := u.Limits.GetLeases(); limit > 0 && b.m.owners.counts[u.Id] >= limit {
		return errLeaseLimit
	}
	l.Owner = u.Id
	b.m.owners.add(u.Id, 1)
	return nil
}

// LeasesOf returns the number of leases that a user has granted and that still exist.
func (p *Published) LeasesOf(u *command.AuthUser) int64 { return p.owned[u.GetId()] }
