package bootstrap

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// progressEvery is how often progress is logged.
const progressEvery = 2 * time.Second

// Restore creates the data directory of a one-node cluster from a backup.
type Restore struct {
	DataDir, Token string
	Peers          []cluster.Peer // the first is the node that is restored
	Backup         string         // a path or an S3 URL
	Identities     []string       // files with private keys
	Until          backup.Until
	Bump           int64 // added to the revision, or BumpByClock

	// DryRun makes Run verify the restored data and then remove it. DataDir is then only the parent of a temporary directory.
	DryRun bool

	observe func(*kvpb.BackupPage) // called for each page before it is loaded, if not nil
}

// Restored describes the contents of the backup.
type Restored struct {
	Keys, Revision int64
	Time           time.Time // the time of the backup's last page
	Next           int64     // the revision at which the cluster continues
	Clock          time.Time // the time from which Next was derived; zero if it was not derived from the clock
}

// Run fills the data directory. Until everything is on disk, the directory is marked so that no
// node starts from it. After a failure, the partial data is removed.
func (r *Restore) Run(ctx context.Context) (done Restored, err error) {
	if r.DryRun {
		return r.dryRun(ctx)
	}
	source, err := backups.Open(ctx, r.Backup, r.Identities)
	if err != nil {
		return done, orInterrupted(ctx, err)
	}
	defer source.Close()
	pages, err := source.Pages(r.Until)
	if err != nil {
		return done, err
	}
	defer pages.Close()
	first, err := pages.Next() // read before the data directory is touched
	if errors.Is(err, io.EOF) {
		err = errors.New("it is empty")
	}
	if err != nil {
		return done, fmt.Errorf("the backup %s cannot be restored: %w", r.Backup, orInterrupted(ctx, err))
	}
	if source.IdentityUnused() {
		slog.Warn(backups.NotEncrypted)
	}
	if err := r.empty(); err != nil {
		return done, err
	}
	revert := reverter(r.DataDir)
	id, m := r.member()
	as := m
	as.State = roster.StateRestoring
	if err := badgerstore.Create(r.DataDir, id, as); err != nil {
		return done, err
	}
	if done, err = r.fill(ctx, id, m, first, pages); err != nil {
		cleanErr := badgerstore.Create(r.DataDir, id, as)
		if cleanErr == nil && ((source.InSegments() && errors.Is(err, backup.ErrDamaged)) || errors.Is(err, encryption.ErrCorrupt)) {
			cleanErr = revert()
		}
		if cleanErr != nil {
			slog.Warn("cannot remove the partially restored data", "error", cleanErr)
		}
		return done, fmt.Errorf("the backup was not restored: %w", orInterrupted(ctx, err))
	}
	return done, nil
}

// orInterrupted returns a plain "interrupted" error if ctx has ended, and otherwise err. The context's own error would be
// mistaken for a clean shutdown.
func orInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// reverter returns a function that removes the entries that were added to a directory after this call. It removes the directory
// too if that did not exist.
func reverter(dir string) func() error {
	before, statErr := os.ReadDir(dir)
	return func() error {
		now, err := os.ReadDir(dir)
		for _, e := range now {
			if !slices.ContainsFunc(before, func(old os.DirEntry) bool { return old.Name() == e.Name() }) {
				err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
			}
		}
		if err == nil && errors.Is(statErr, os.ErrNotExist) {
			return os.Remove(dir)
		}
		return err
	}
}

// member returns the identity of the node, which is the cluster's only member.
func (r *Restore) member() (badgerstore.Identity, roster.Membership) {
	self := r.Peers[0]
	id := badgerstore.Identity{ClusterID: cluster.ID(r.Peers, r.Token), NodeID: self.ID(), Name: self.Name}
	me := &command.Member{Id: id.NodeID, Name: self.Name, Incarnation: cluster.NewIncarnation(), PeerAddress: self.Address}
	is := &command.Roster{Version: roster.Supported(), Members: []*command.Member{me}, Voters: []uint64{me.Id}}
	return id, roster.Membership{
		Incarnation: me.Incarnation, State: roster.StateMember, Founders: map[uint64]uint64{me.Id: me.Incarnation},
		Roster: is, Token: cmp.Or(r.Token, cluster.DefaultToken), Restored: true,
	}
}

// removed returns the ids of the other members of the lost cluster, which must not rejoin with their old data.
func (r *Restore) removed(members []uint64) []uint64 {
	for _, p := range r.Peers {
		members = append(members, p.ID())
	}
	slices.Sort(members)
	return slices.DeleteFunc(slices.Compact(members), func(other uint64) bool { return other == r.Peers[0].ID() })
}

// fill loads the pages. Its last step marks the directory as a member's.
func (r *Restore) fill(ctx context.Context, id badgerstore.Identity, m roster.Membership, first *kvpb.BackupPage, pages *backup.Pages) (done Restored, err error) {
	now := time.Now()
	index, term := uint64(cluster.RestoredIndex), restoredTerm(first, now)
	st, err := badgerstore.Open(badgerstore.Config{
		Dir: r.DataDir, Identity: id, Logger: slog.Default(), Head: mvcc.Head,
		Bootstrap: &raftpb.SnapshotMetadata{ConfState: roster.Conf(m.Roster), Index: &index, Term: &term},
	})
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	filler, err := st.Fill()
	if err != nil {
		return done, err
	}
	loader, err := mvcc.NewLoader(st.State(), filler)
	if err != nil {
		return done, err
	}
	last, err := r.load(ctx, loader, first, pages)
	if err != nil {
		return done, err
	}
	if pages.LacksJournal() {
		slog.Warn("the backup was recorded by an older release or during an upgrade: retention rules and buckets are restored as of its base snapshot", "baseRevision", first.Revision)
	}
	done.Revision, done.Time = loader.Revision(), time.UnixMilli(last.TimeMillis)
	done.Next, done.Clock = nextRevision(done.Revision, r.Bump, now)
	authRaise := uint64(done.Next-done.Revision) / 1000 // also invalidates the tokens of an earlier restore
	if done.Clock.IsZero() {
		authRaise = max(authRaise, fallbackRaise)
	} else {
		authRaise = max(authRaise, term-first.Term)
	}
	err = loader.Finish(mvcc.Begin{
		Index: index, Term: term, Revision: done.Next, Members: m.Roster.Members, Removed: r.removed(last.Members),
		AuthRaise: authRaise, TokenKey: []byte(rand.Text()), RestoredMillis: time.Now().UnixMilli(),
	})
	if err != nil {
		return done, err
	}
	if done.Keys, err = loader.Keys(); err != nil {
		return done, err
	}
	if err := st.State().Sync(); err != nil {
		return done, err
	}
	// The lost cluster may have had elections while the backup followed it.
	newest := max(term, restoredTerm(last, now))
	if err := st.Log().Append(store.Batch{Hard: &raftpb.HardState{Term: &newest, Commit: &index}, Checkpoint: index}); err != nil {
		return done, err
	}
	opened, err := mvcc.Open(st.State(), index)
	if err != nil {
		return done, err
	}
	m.Roster = opened.Published().Roster
	return done, st.SetMembership(m)
}

// load loads all pages, and returns the last one, with the member ids of all pages merged into it. Each page is read and verified
// while the previous one is being loaded.
func (r *Restore) load(ctx context.Context, loader *mvcc.Loader, p *kvpb.BackupPage, pages *backup.Pages) (last *kvpb.BackupPage, err error) {
	keys, total, logged := 0, p.Count, time.Now() // pages of events have no count
	read := make(chan error)
	for {
		var next *kvpb.BackupPage
		go func() {
			var err error
			next, err = pages.Next()
			read <- err
		}()
		if r.observe != nil {
			r.observe(p)
		}
		err := loader.Add(p)
		if readErr := <-read; err != nil {
			return nil, err
		} else if errors.Is(readErr, io.EOF) {
			return p, nil
		} else if readErr != nil {
			return nil, readErr
		} else if ctx.Err() != nil {
			return nil, errors.New("interrupted") // reported as a failure, unlike the shutdown of a node
		}
		keys += len(p.Kvs)
		if time.Since(logged) >= progressEvery {
			logged = time.Now()
			slog.Info("restoring", "keys", keys, "of", total, "revision", p.Revision)
		}
		next.Members = append(next.Members, p.Members...)
		slices.Sort(next.Members)
		next.Members = slices.Compact(next.Members)
		p = next
	}
}

// empty returns an error if the data directory already has a node's data.
func (r *Restore) empty() error {
	dir := r.DataDir
	found, m := badgerstore.Inspect(dir)
	if _, err := os.Stat(badgerstore.DamageFile(dir)); err == nil || (m.State != "" && m.State != roster.StateRestoring) {
		return fmt.Errorf("%s contains data of node %q: nothing was changed; restore into an empty directory, or move this one away first", dir, found.Name)
	}
	return nil
}
