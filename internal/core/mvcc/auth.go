package mvcc

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Each user and each role is stored in a row of its own, and one more row has the settings. A cluster that has never had users or
// roles has none of these rows.
const (
	authSettings = 's'
	authUser     = 'u'
	authRole     = 'r'
)

func authKey(kind byte, name string) []byte { return append([]byte{stored.PrefixAuth, kind}, name...) }

func readAuth(view store.View) (*auth.State, error) {
	s := auth.NewState()
	var encoded []byte
	err := stored.ScanRows(view, []byte{stored.PrefixAuth}, []byte{stored.PrefixAuth + 1}, nil, &encoded, func(key []byte) (bool, error) {
		var err error
		switch name := string(key[min(2, len(key)):]); {
		case len(key) < 2:
			err = store.ErrCorrupt
		case key[1] == authSettings:
			err = proto.Unmarshal(encoded, s.Settings)
		case key[1] == authUser:
			s.Users[name] = &command.AuthUser{}
			err = proto.Unmarshal(encoded, s.Users[name])
		case key[1] == authRole:
			s.Roles[name] = &command.AuthRole{}
			err = proto.Unmarshal(encoded, s.Roles[name])
		}
		if err != nil {
			return false, fmt.Errorf("%w: row %q of users and roles: %w", store.ErrCorrupt, key, err)
		}
		return true, nil
	})
	return s, err
}

// ErrNoUsersYet refuses changes of users and roles while the cluster version is too low for them.
var ErrNoUsersYet = api.Errorf(api.KindUnavailable, "there can be users when all nodes run a version that knows how: update the others first")

// changeAuth applies a command that changes users and roles.
func (b *batch) changeAuth(r *kvpb.AuthChangeRequest) (*kvpb.AuthChangeResponse, error) {
	if b.roster.GetVersion() < roster.VersionAuth {
		return nil, ErrNoUsersYet
	}
	if err := RequireLimits(b.roster, r); err != nil {
		return nil, err
	}
	next, changed, err := changedAuth(b.auth, r)
	if err != nil {
		return nil, err
	}
	b.setAuth(next, changed)
	return &kvpb.AuthChangeResponse{Enabled: next.Settings.Enabled, AuthRevision: next.Settings.Revision}, nil
}

var errAuthRowTooLarge = api.Errorf(api.KindTooLarge, "a user or role would exceed 768 KiB: use shorter or fewer permissions and roles")

// changedAuth calls auth.Change, and also refuses a user or role that would not fit into a row.
func changedAuth(s *auth.State, r *kvpb.AuthChangeRequest) (*auth.State, auth.Changed, error) {
	next, changed, err := auth.Change(s, r)
	if err != nil {
		return nil, changed, err
	}
	largest := 0
	for _, name := range changed.Users {
		largest = max(largest, proto.Size(next.Users[name]))
	}
	for _, name := range changed.Roles {
		largest = max(largest, proto.Size(next.Roles[name]))
	}
	if stored.RowHeaderBytes+largest > store.MaxStateValueBytes {
		return nil, changed, errAuthRowTooLarge
	}
	return next, changed, nil
}

func (b *batch) setAuth(next *auth.State, changed auth.Changed) {
	b.writeAuth(authKey(authSettings, ""), next.Settings)
	for _, name := range changed.Users {
		b.writeAuth(authKey(authUser, name), next.Users[name])
	}
	for _, name := range changed.Roles {
		b.writeAuth(authKey(authRole, name), next.Roles[name])
	}
	b.auth, b.judge = next, auth.NewView(next)
}

// writeAuth writes the row of a user, a role or the settings. If m is a nil message, it deletes the row.
func (b *batch) writeAuth(key []byte, m proto.Message) {
	mut, encoded := stored.Deletion(key, b.Src.TS), []byte(nil)
	if m.ProtoReflect().IsValid() {
		var err error
		if encoded, err = (proto.MarshalOptions{Deterministic: true}).Marshal(m); err != nil {
			panic("mvcc: encode users and roles: " + err.Error()) // only invalid UTF-8 could fail, and the strings come from a decoded message
		}
		mut = b.Row(key, encoded)
	}
	b.Muts = append(b.Muts, mut)
	b.m.digest.Auth(key, encoded)
}

// permit checks a command against its sender's current permissions. Expire and Tick commands have no sender, so they always pass.
func (b *batch) permit(c *command.Command) error {
	if b.judge == nil || c.GetExpire() != nil || c.GetTick() != nil {
		return nil
	}
	if capability.OwnPassword.In(b.roster) {
		if own := b.judge.OwnLogin(c.Principal, c.GetAuth()); own != nil {
			return b.judge.PermitOwnLogin(own, c.VerifiedSince)
		}
	}
	needs := auth.OfCommand(c)
	for i := range needs {
		needs[i].NamesFirstKey = !capability.RefusalOfAllKeys.In(b.roster)
	}
	// Check the keys that the command names before the keys of its leases, so that the error for a forbidden key does not depend
	// on which keys a lease has.
	if capability.LeaseKeysLast.In(b.roster) && slices.ContainsFunc(needs, func(n auth.Need) bool { return n.Lease != 0 }) {
		if err := b.judge.PermitKeys(c.Principal, needs); err != nil {
			return err
		}
	}
	return b.judge.Permit(c.Principal, needs, func(id int64) ([][]byte, error) { return leasedKeys(&b.Rows, id, b.judge, c.Principal, &b.m.limits) })
}

// leasedKeys returns the keys of a lease that a permission check must consider: a principal may use a lease only if it has access
// to the lease's keys. It returns none if the lease does not exist. Every put with a lease needs this check, so for a large
// lease, leasedKeys returns only a sample that gives the same result.
func leasedKeys(r *pending.Rows, id int64, judge *auth.View, principal string, limit *limits) ([][]byte, error) {
	l, found, err := r.Lease(id)
	if err != nil || !found {
		return nil, err
	}
	if l.Keys <= int64(limit.sampledLeaseKeys) {
		return r.Attached(id, &l)
	}
	return r.Sample(id, &l, judge.Boundaries(principal))
}

// Permit checks a read against the principal's permissions as of p. It returns an *api.Error if the read is not allowed.
func (p *Published) Permit(principal string, needs []auth.Need) error {
	if p.Judge == nil {
		return nil
	}
	return p.Judge.Permit(principal, needs, func(id int64) ([][]byte, error) {
		_, view, err := p.open()
		if err != nil {
			return nil, err
		}
		defer view.Close()
		r := pending.Rows{View: view}
		return leasedKeys(&r, id, p.Judge, principal, &p.m.limits)
	})
}
