// Package badgerstore implements store.Node on disk. The Raft log has files of
// its own (package wal), and is on disk when Append returns. The state is in a
// Badger database, and only Sync flushes it.
//
// # Files
//
//	DIR/LOCK         held by the process that has the directory open
//	DIR/IDENTITY     format version, cluster, node; checked by every Open
//	DIR/LINEAGE      distinguishes the directory from an older copy of it (lineage.go)
//	DIR/DAMAGED      what was found damaged; Open fails (damage.go)
//	DIR/RESERVE      disk space for merging, while the disk is nearly full (space.go)
//	DIR/UNVERIFIED   a process has not verified all that it found (verify.go)
//	DIR/damaged/     files that were set aside, until the node is whole again
//	DIR/log/         the Raft log
//	DIR/state-N/     the state in use, named by the log; any other one was
//	                 received but not installed, and Open removes it
//
// # What it guarantees
//
// Besides the guarantees of package store:
//
//   - An Append costs one flushed write. If a crash interrupts it, the log holds
//     the whole batch or nothing of it.
//   - An error of a write or a flush is final: every later call returns it. The
//     kernel may forget unwritten pages after reporting them once.
//   - Every record carries a checksum over its key, timestamp and value, or
//     over a whole batch, which every read verifies.
//   - Open refuses a log that ends before something that it acknowledged, as
//     far as the files still show it.
//
// # What it does not
//
//   - Scrub verifies all tables of the state completely. Open does so only if
//     there are few (verify.go). Until then, a damaged key or deletion in a
//     table can hide a value. A merge finds such damage as well.
//   - If the last batch of the log is damaged after it was written, it looks
//     like one that was being written when the power failed, and is treated as
//     such.
//   - When the disk is full, writes end with ErrNoSpace (space.go). The caller
//     watches FreeBytes, and before that point accepts only what frees space.
//     If another process fills the disk at the moment when Badger writes a
//     table, a signal ends this process.
//   - An fsync of a new file must also make its name durable, as on ext4, XFS
//     and btrfs: Badger does not flush the directory after every table.
//
// # How Badger is used
//
// Many writes are given to it as a table (newtable.go), few through its memtable. Until
// then, reads find them in memory. Scans sort them there with github.com/tidwall/btree, which
// can be read while it grows.
//
// Badger's own Sync does not cover memtables that were rotated and not yet
// flushed (TestBadgerSyncSkipsRotatedMemtables), so memfiles.go flushes the
// write-ahead file of every memtable itself. A table that Badger creates from a
// memtable is on disk before the memtable's file is deleted. Values never reach
// Badger's value log, because they are below its threshold.
package badgerstore

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/libs/core/joining"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Config says what to open.
type Config struct {
	// Dir is created on the first start.
	Dir string
	// Identity is stored on the first start and compared on every later one.
	Identity Identity
	// Bootstrap is where the log of a founding member starts on the first
	// start: behind a snapshot at index 1 and term 1 with the founding
	// configuration and an empty state. nil: an empty log, of a node that
	// joins later. Ignored when the directory has been started before.
	Bootstrap *raftpb.SnapshotMetadata
	// Logger gets what Badger reports; nil discards it.
	Logger *slog.Logger
	// MinFreeBytes is how much free space Open demands, the reserve of an earlier
	// process included; 0 means what it takes to go on.
	MinFreeBytes uint64

	tune tuning // tests only
}

// Store implements store.Node.
type Store struct {
	dir      string
	opts     options
	lock     *dirLock
	log      *raftLog
	mu       sync.Mutex
	identity identityFile
	state    *state
	number   uint64    // of the state in use
	recv     *incoming // received, not installed
	next     uint64    // number of the next received state
	closed   bool

	lineageMu sync.Mutex // held while the file is written
	lineage   joining.Lineage
}

var _ store.Node = (*Store)(nil)

// Open opens or, on the first start, creates a node's storage. It fails with
// ErrInUse, ErrOtherCluster, ErrOtherNode, ErrNewerFormat, ErrNoSpace,
// ErrNoMapping, ErrDescriptors or store.ErrCorrupt, wrapped in a text that names the
// directory and says what to do.
func Open(cfg Config) (s *Store, err error) {
	if err := checkDescriptors(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("badgerstore: create the data directory: %w", err)
	}
	lock, err := lockDir(cfg.Dir)
	if err != nil {
		return nil, err
	}
	opts := newOptions(cfg)
	s = &Store{dir: cfg.Dir, opts: opts, lock: lock}
	s.opts.verification = newVerification(cfg.Dir, opts.atOnceBytes)
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
			s = nil
		}
	}()
	if err := checkMapping(lock.f); err != nil {
		return s, err
	}
	if err := opts.space.open(opts.minFreeBytes); err != nil && (!errors.Is(err, ErrNoSpace) || !hasLog(cfg.Dir)) {
		return s, err // else open removes what is left of an earlier process, and looks again
	}
	if err := settleDamage(cfg.Dir, cfg.Identity); err != nil {
		return s, err
	}
	if s.identity, err = openIdentity(cfg.Dir, cfg.Identity); err != nil {
		return s, err
	}
	s.lineage = openLineage(cfg.Dir)
	if err := s.open(cfg.Bootstrap, s.identity.Initialized); err != nil {
		return s, err
	}
	if !s.Unverified() {
		if err := s.opts.verification.done(); err != nil {
			return s, err
		}
	}
	if s.identity.Initialized {
		return s, nil
	}
	s.identity.Initialized = true
	return s, writeIdentity(cfg.Dir, s.identity)
}

// open opens log and state. Until initialized is stored in the identity, the
// first start did not finish and may be begun again.
func (s *Store) open(bootstrap *raftpb.SnapshotMetadata, initialized bool) error {
	var err error
	if s.log, err = openLog(filepath.Join(s.dir, "log"), s.opts, bootstrap, initialized); err != nil {
		return err
	}
	s.number = s.log.view.state
	s.next = s.number + 1
	if err := s.removeOtherStates(); err != nil {
		return err
	}
	dir := s.stateDir(s.number)
	if _, err := os.Stat(dir); err != nil && initialized {
		return corruptf(dir, "the state is missing: %v", err)
	}
	if err := s.opts.makeRoom(dir); err != nil {
		return err
	}
	if s.state, err = openState(dir, s.opts); err != nil {
		return err
	}
	if got, want := s.state.mark.Load(), s.log.view.mark; got < want {
		return corruptf(dir, "the state ends at mark %d, but the log's checkpoint counts on %d", got, want)
	}
	return syncDir(s.dir)
}

func hasLog(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "log"))
	return err == nil
}

// makeRoom demands the space for a start, if need be without what a merge has left in the
// state's directory that did not finish.
func (o options) makeRoom(dir string) error {
	err := o.space.demand(o.minFreeBytes)
	if !errors.Is(err, ErrNoSpace) {
		return err
	}
	if removeErr := removeUnlisted(dir, o.badger(dir)); removeErr != nil {
		return errors.Join(err, removeErr)
	}
	return o.space.demand(o.minFreeBytes)
}

func (s *Store) stateDir(number uint64) string {
	return filepath.Join(s.dir, fmt.Sprintf("state-%d", number))
}

// removeOtherStates removes what was received and not installed, and a state
// that was replaced.
func (s *Store) removeOtherStates() error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		dir := filepath.Join(s.dir, e.Name())
		if !strings.HasPrefix(e.Name(), "state-") || dir == s.stateDir(s.number) {
			continue
		}
		if err := os.RemoveAll(dir); err != nil {
			return fmt.Errorf("badgerstore: remove an unused state: %w", err)
		}
	}
	return nil
}

// Log implements store.Node.
func (s *Store) Log() store.Log { return (*nodeLog)(s) }

// State implements store.Node.
func (s *Store) State() store.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// FreeBytes implements store.Node: what the disk has left, without what merging takes.
// Called now and then, it keeps that much in reserve.
func (s *Store) FreeBytes() (uint64, error) {
	s.mu.Lock()
	state := s.state
	s.mu.Unlock()
	return s.opts.space.left(state.mergingBytes())
}

// Scrub reads the log and every table of the state from the device and verifies their
// checksums, nothing locked meanwhile. It fails with store.ErrCorrupt where one
// does not match. A nil pace is none. Once it has succeeded the store is no
// longer Unverified.
func (s *Store) Scrub(pace Pace) error {
	s.mu.Lock()
	state, closed := s.state, s.closed
	s.mu.Unlock()
	if closed {
		return store.ErrClosed
	}
	if err := s.log.scrub(pace); err != nil {
		return err
	}
	err := state.scrubTables(pace)
	if err != nil && s.State() == state { // not replaced by a received one
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return store.ErrClosed
	}
	return s.opts.verification.done()
}

// Unverified reports whether Open left tables to a Scrub.
func (s *Store) Unverified() bool { return s.opts.verification.pending.Load() }

// Close implements store.Node. Views that are still open fail afterwards.
func (s *Store) Close() error {
	s.mu.Lock()
	closed, recv, state := s.closed, s.recv, s.state
	s.closed = true
	s.mu.Unlock()
	if closed {
		return nil
	}
	var errs []error
	if state != nil {
		shareFailure(s.log, state)
	}
	if recv != nil {
		errs = append(errs, recv.drop())
	}
	if state != nil {
		errs = append(errs, state.close())
	}
	if s.log != nil {
		errs = append(errs, s.log.close())
	}
	if state != nil && errors.Join(errs...) == nil {
		errs = append(errs, s.opts.verification.forget())
	}
	errs = append(errs, s.lock.release())
	return errors.Join(errs...)
}

// shareFailure has neither log nor state wait for a disk that has failed the other.
func shareFailure(l *raftLog, s *state) {
	l.write.Lock()
	defer l.write.Unlock()
	s.failMu.Lock()
	defer s.failMu.Unlock()
	if s.failed == nil {
		s.failed = l.failed
	}
	if l.failed == nil {
		l.failed = s.failed
	}
}
