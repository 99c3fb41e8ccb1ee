package mvcc

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Users and roles are a row each, and so are the settings. A cluster that has never had
// any has no row.
const (
	authSettings = 's'
	authUser     = 'u'
	authRole     = 'r'
)

func authKey(kind byte, name string) []byte { return append([]byte{stored.PrefixAuth, kind}, name...) }

func readAuth(view store.View) (*auth.State, error) {
	s := auth.NewState()
	var encoded []byte
	err := row.Scan(view, []byte{stored.PrefixAuth}, []byte{stored.PrefixAuth + 1}, nil, &encoded, func(key []byte) (bool, error) {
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

// ErrNoUsersYet refuses changes of users and roles in a cluster of an older version.
var ErrNoUsersYet = api.Errorf(api.KindUnavailable, "there can be users when all nodes run a version that knows how: update the others first")

// changeAuth changes users and roles.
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

// changedAuth is auth.Change, but refuses a user or role that does not fit into a row.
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
	if row.HeaderBytes+largest > store.MaxStateValueBytes {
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

// writeAuth writes a row, or deletes that of what is nil.
func (b *batch) writeAuth(key []byte, m proto.Message) {
	mut, encoded := stored.Deletion(key, b.Src.TS), []byte(nil)
	if m.ProtoReflect().IsValid() {
		var err error
		if encoded, err = (proto.MarshalOptions{Deterministic: true}).Marshal(m); err != nil {
			panic("mvcc: encode users and roles: " + err.Error()) // they came in a message
		}
		mut = b.Row(key, encoded)
	}
	b.Muts = append(b.Muts, mut)
	b.m.digest.Auth(key, encoded)
}

// permit refuses a command that its sender may not have carried out, as of now. That time
// has run out is nobody's command.
func (b *batch) permit(c *command.Command) error {
	if b.judge == nil || c.GetExpire() != nil || c.GetTick() != nil {
		return nil
	}
	if b.roster.GetVersion() >= roster.Version2 {
		if own := b.judge.OwnLogin(c.Principal, c.GetAuth()); own != nil {
			return b.judge.PermitOwnLogin(own, c.VerifiedSince)
		}
	}
	needs := auth.OfCommand(c)
	// Keys come before leases, so that the refusal of a key is the same whatever a lease holds.
	if b.roster.GetVersion() >= roster.Version4 && slices.ContainsFunc(needs, func(n auth.Need) bool { return n.Lease != 0 }) {
		if err := b.judge.PermitKeys(c.Principal, needs); err != nil {
			return err
		}
	}
	return b.judge.Permit(c.Principal, needs, func(id int64) ([][]byte, error) { return leasedKeys(&b.Rows, id, b.judge, c.Principal, &b.m.limits) })
}

// leasedKeys lists the keys by which a principal's access to a lease is judged, none if there is no such lease.
// Every put with a lease needs this. So for a large lease, the list has only a sample that gives the same verdict.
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

// Permit refuses, with an *api.Error, a read that a principal may not do as of p.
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
