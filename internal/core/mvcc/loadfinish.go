package mvcc

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Begin describes the new cluster that starts from a restored state.
type Begin struct {
	// Index and Term identify the entry after which the new cluster's log begins.
	Index, Term uint64
	// Revision is the new store's revision, which must not be below the backup's. All earlier revisions are compacted.
	Revision int64
	// Members are the new cluster's members, all of which are voters. Removed are the member ids that must never be used again.
	Members []*command.Member
	Removed []uint64
	// AuthRaise is added to the auth revision, to raise it above any value that the backed-up cluster may have reached after the
	// backup. Other programs compare the auth revision to detect changes of users.
	AuthRaise uint64
	// TokenKey is the new key that signs users' tokens. Tokens from the backed-up cluster become invalid.
	TokenKey []byte
	// RestoredMillis is the time of the restore. Surviving nodes of the backed-up cluster use it to recognize that the new
	// cluster replaces theirs.
	RestoredMillis int64
}

// Finish turns the loaded state into the first state of a new cluster, which the argument describes.
func (l *Loader) Finish(to Begin) error {
	t, revision := l.target, l.Revision()
	if err := l.restore.Complete(); err != nil {
		return err
	}
	if to.Revision < revision || to.Index <= t.m.meta.Index {
		return fmt.Errorf("mvcc: a state at revision %d and index %d cannot continue at revision %d and index %d", revision, t.m.meta.Index, to.Revision, to.Index)
	}
	if err := t.st.end(); err != nil {
		return err
	}
	// Every readable revision needs a change record. If the backup's events were applied, they have written the record of the
	// last revision.
	recorded := to.Revision == revision && (l.restore.Followed || revision == 1)
	changes, s := t.base.changes()
	if to.Revision > revision {
		changes, s = noChanges, stored.RevisionMeta{}
	}
	return t.entry(to.Index, to.Term, func(b *batch) error {
		if !recorded {
			recordRevision(b, to.Revision, changes, s)
		}
		gaps := roster.AddGap(l.restore.Gaps, revision, to.Revision)
		if err := foundCluster(b, &command.Roster{Members: to.Members, Removed: to.Removed, Gaps: gaps, RestoredMillis: to.RestoredMillis}); err != nil {
			return err
		}
		if err := loadAuth(b, l.restore.Auth, &to); err != nil {
			return err
		}
		_, err := b.compact(&kvpb.CompactRequest{Revision: to.Revision})
		return err
	})
}

// foundCluster writes the roster of a new cluster, with the newest cluster version and with all members as voters.
func foundCluster(b *batch, r *command.Roster) error {
	r.Members = slices.SortedFunc(slices.Values(r.Members), roster.ByID)
	for _, m := range r.Members {
		r.Voters = append(r.Voters, m.Id)
	}
	var next *command.Roster
	for next.GetVersion() < roster.Supported() {
		change, err := roster.NextVersion(next, r)
		if err == nil {
			next, err = roster.Change(next, change)
		}
		if err != nil {
			return err
		}
	}
	return b.setRoster(next) // called once, after the loop, because a command may write only one version of a row
}

// loadAuth writes the users and roles of a backup. All earlier logins become invalid, because a user id may now belong to another
// user.
func loadAuth(b *batch, a *kvpb.BackupAuth, to *Begin) error {
	if a == nil {
		return nil
	}
	next, changed, err := restoredAuth(a)
	if err != nil {
		return err
	}
	next.Settings.Revision = max(a.Revision, next.Settings.Revision) + to.AuthRaise
	if next.Settings.Enabled {
		next.Settings.TokenKey = to.TokenKey
	}
	for _, u := range next.Users {
		u.Since = next.Settings.Revision
	}
	b.setAuth(next, changed)
	return nil
}

// restoredAuth builds the users and roles of a backup.
func restoredAuth(a *kvpb.BackupAuth) (*auth.State, auth.Changed, error) {
	for some := range slices.Chunk(a.Changes, api.MaxAuthChanges) {
		if err := auth.Check(&kvpb.AuthChangeRequest{Changes: some}); err != nil {
			return nil, auth.Changed{}, fmt.Errorf("users and roles of the backup: %w", err)
		}
	}
	next, changed, err := changedAuth(auth.NewState(), &kvpb.AuthChangeRequest{Changes: a.Changes})
	if err != nil {
		err = fmt.Errorf("users and roles of the backup: %w", err)
	}
	return next, changed, err
}
