package mvcc

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// Begin says how the loaded state goes on.
type Begin struct {
	// Index and Term of the entry behind which the log begins.
	Index, Term uint64
	// Revision is the store's, not below that of the backup. All before it is compacted.
	Revision int64
	// Members, all of whom vote, and ids that must not come back.
	Members []*command.Member
	Removed []uint64
	// AuthRaise is by how much the revision of users goes up, beyond all that the lost
	// cluster may have had after the backup: by it, others see whether users have changed.
	AuthRaise uint64
	// TokenKey signs the tokens of users. Those of the lost cluster end.
	TokenKey []byte
	// RestoredMillis is the time of the restore, by which the nodes of the lost cluster recognize their successor.
	RestoredMillis int64
}

// Finish makes the state that of a cluster with these members.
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
	// Each revision that can be read has a change record. Events have made that of the last one.
	recorded := to.Revision == revision && (l.restore.Followed || revision == 1)
	changes, s := t.base.changes()
	if to.Revision > revision {
		changes, s = noChanges, stored.RevisionMeta{}
	}
	return t.entry(to.Index, to.Term, func(b *batch) error {
		if !recorded {
			recordRevision(b, to.Revision, changes, s)
		}
		if err := foundCluster(b, &command.Roster{Members: to.Members, Removed: to.Removed, LostAfter: revision, LostBefore: to.Revision, RestoredMillis: to.RestoredMillis}); err != nil {
			return err
		}
		if err := loadAuth(b, l.restore.Auth, &to); err != nil {
			return err
		}
		_, err := b.compact(&kvpb.CompactRequest{Revision: to.Revision})
		return err
	})
}

// foundCluster begins the newest cluster version, with members who all vote.
func foundCluster(b *batch, r *command.Roster) error {
	r.Members = slices.SortedFunc(slices.Values(r.Members), roster.ByID)
	for _, m := range r.Members {
		r.Voters = append(r.Voters, m.Id)
	}
	var next *command.Roster
	for next.GetVersion() < roster.Version {
		change, err := roster.NextVersion(next, r)
		if err == nil {
			next, err = roster.Change(next, change)
		}
		if err != nil {
			return err
		}
	}
	return b.setRoster(next) // once: a command writes one version of a row
}

// loadAuth makes the users and roles of a backup. Whoever has logged in before has to do so
// again: ids may belong to other users than they did.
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
