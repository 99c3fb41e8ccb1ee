package badgerstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Errors of Open and of writes. Each is wrapped in a text that names the directory.
var (
	ErrInUse        = datadir.ErrInUse        // another process has the directory open
	ErrOtherNode    = datadir.ErrOtherNode    // the directory belongs to another member
	ErrOtherCluster = datadir.ErrOtherCluster // the directory belongs to another cluster
	ErrNewerFormat  = datadir.ErrNewerFormat  // a newer version wrote the directory
	ErrFailed       = datadir.ErrFailed       // the state takes no more writes after an error
	ErrNoSpace      = datadir.ErrNoSpace      // the disk is too full
	ErrNotClosed    = datadir.ErrNotClosed    // Badger may still write to the directory
)

// IsDiskError reports whether err is a read or write that the disk has failed.
func IsDiskError(err error) bool { return datadir.IsDiskError(err) }

// Identity names the cluster and the node that a data directory belongs to.
type Identity = datadir.Identity

// Inspect reads a directory's identity and membership without opening it. It returns zero values if
// they are missing or unreadable.
func Inspect(dir string) (Identity, roster.Membership) { return datadir.Inspect(dir) }

// CheckReadable fails if a directory has an identity that this program cannot read although it is not corrupt, such as that of a
// newer version.
func CheckReadable(dir string) error { return datadir.CheckReadable(dir) }

// Create prepares the directory of a node that joins a cluster or is restored. It deletes the data of an unfinished start, of an
// unfinished restore, or of a removed member. It refuses a directory with any other data.
func Create(dir string, id Identity, m roster.Membership) error { return datadir.Create(dir, id, m) }

// Replace moves the files of a corrupt, closed directory to AsideDir, and reinitializes the directory with the membership m. The
// node must have another source for its data.
func Replace(cfg Config, m roster.Membership) error {
	return datadir.Replace(cfg.Dir, cfg.Identity, m)
}

// DamageFile is the path of the file that keeps a corrupt directory from being opened.
func DamageFile(dir string) string { return datadir.DamageFile(dir) }

// AsideDir is where Replace moves corrupt files.
func AsideDir(dir string) string { return datadir.AsideDir(dir) }

// DiskBytes returns the size of the file system of dir.
func DiskBytes(dir string) (uint64, error) { return datadir.DiskBytes(dir) }

// Membership returns the value of the last SetMembership, or the zero value in a new directory. The store does not interpret the
// membership; it keeps it because the membership must be as durable as Raft's votes. This method never waits for the disk,
// because the consensus goroutine calls it.
func (s *Store) Membership() roster.Membership { return s.identity.Load().Membership }

// SetMembership makes m durable.
func (s *Store) SetMembership(m roster.Membership) error {
	s.identityMu.Lock()
	defer s.identityMu.Unlock()
	file := *s.identity.Load()
	file.Membership = m
	if err := datadir.WriteIdentity(s.dir, file); err != nil {
		return err
	}
	s.identity.Store(&file)
	return nil
}

// NoteDamage marks the directory as corrupt. Until Replace is called, every later Open fails with store.ErrCorrupt and the first
// reason that was noted. On a closed store, NoteDamage returns store.ErrClosed, because another store may be using the directory
// by then.
func (s *Store) NoteDamage(reason string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return store.ErrClosed
	}
	return datadir.NoteDamage(s.dir, reason)
}

// clearDamage removes the corruption marker if all files pass their checksums.
func (s *Store) clearDamage() error {
	s.opts.Logger.Info("verifying the data, which an earlier release has marked as corrupt for overlapping change records")
	if err := s.Scrub(nil); err != nil {
		return err
	}
	return datadir.ClearDamage(s.dir)
}

// ForgetDamaged deletes the corrupt files that Replace has moved to AsideDir.
func (s *Store) ForgetDamaged() error { return os.RemoveAll(AsideDir(s.dir)) }

// KeepDamaged renames AsideDir so that ForgetDamaged does not delete the corrupt files, and returns the new path.
func (s *Store) KeepDamaged() (dir string, err error) {
	dir = filepath.Join(s.dir, "kept-"+time.Now().UTC().Format("20060102T150405"))
	err = os.Rename(AsideDir(s.dir), dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil // an earlier call has already renamed it
	}
	return dir, err
}

// Lineage returns the stored history with which a node detects that its directory was rolled back to an older copy.
func (s *Store) Lineage() roster.Lineage {
	s.lineageMu.Lock()
	defer s.lineageMu.Unlock()
	return s.lineage
}

// SetLineage durably stores the lineage that change returns. After an error, the caller must not publish the new lineage.
func (s *Store) SetLineage(change func(roster.Lineage) (next roster.Lineage, changed bool)) error {
	s.lineageMu.Lock()
	defer s.lineageMu.Unlock()
	next, changed := change(s.lineage)
	if !changed {
		return nil
	}
	err := datadir.WriteLineage(s.opts.Space, next)
	if err == nil {
		s.lineage = next
	}
	return err
}
