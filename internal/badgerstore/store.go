// Package badgerstore implements store.Node on disk. The Raft log has files of
// its own (package wal), and is on disk when Append returns. The state is in a
// Badger database, and only Sync flushes it.
//
// # Files
//
//	DIR/LOCK         held by the process that has the directory open
//	DIR/IDENTITY     format version, cluster, node; checked by every Open
//	DIR/LINEAGE      distinguishes the directory from an older copy of it
//	DIR/DAMAGED      what was found damaged; Open fails
//	DIR/RESERVE      disk space for merging, while the disk is nearly full
//	DIR/UNVERIFIED   a process has not verified all that it found
//	DIR/damaged/     files that were set aside, until the node is whole again
//	DIR/log/         the Raft log
//	DIR/state-N/     the state in use, named by the log; any other one was
//	                 received but not installed, and Open removes it
//
// The node keeps files of its own beside these, such as DIR/compacted-deletes
// (services/node/internal/events).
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
//     there are few. Until then, a damaged key or deletion in a
//     table can hide a value. A merge finds such damage as well.
//   - If the last batch of the log is damaged after it was written, it looks
//     like one that was being written when the power failed, and is treated as
//     such.
//   - When the disk is full, writes end with ErrNoSpace. The caller
//     watches FreeBytes, and before that point accepts only what frees space.
//     If another process fills the disk at the moment when Badger writes a
//     table, a signal ends this process.
//   - An fsync of a new file must also make its name durable, as on ext4, XFS
//     and btrfs: Badger does not flush the directory after every table.
//
// The parts are in internal: datadir, raftlog, and lsm with sstable, keyindex and badgerx.
package badgerstore

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/lsm"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/raftlog"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/system/background"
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
	// ScanOnly, if not nil, selects keys of the state that are read by scans. They are left out of
	// the key index, so a Get of them is slower.
	ScanOnly func(key []byte) bool
	// Head, if not nil, returns the beginning of a value of the state that store.HeadIterator should
	// provide. Tables with large values keep a copy of it apart from them.
	Head func(key, value []byte) []byte
	// KeepFreeBytes of disk space are never used for those copies.
	KeepFreeBytes uint64
	// RollBack makes Open remove the state's versions above the checkpoint. Replay then need not
	// write the same keys as the program that ran before.
	RollBack bool
	// Budget, if not nil, paces merges and Sync together with the node's other background work.
	Budget *background.Budget

	tune tuning // tests only
}

// Store implements store.Node.
type Store struct {
	dir    string
	opts   options
	lock   *datadir.DirLock
	log    *raftlog.Log
	mu     sync.Mutex
	state  *lsm.State
	number uint64    // of the state in use
	recv   *incoming // received, not installed
	next   uint64    // number of the next received state
	closed bool

	identityMu sync.Mutex // held while the file is written
	identity   atomic.Pointer[datadir.IdentityFile]

	lineageMu sync.Mutex // held while the file is written
	lineage   roster.Lineage
}

var _ store.Node = (*Store)(nil)

// Open opens or, on the first start, creates a node's storage. It fails with
// ErrInUse, ErrOtherCluster, ErrOtherNode, ErrNewerFormat, ErrNoSpace,
// datadir.ErrNoMapping, datadir.ErrDescriptors or store.ErrCorrupt, wrapped in a text that names the
// directory and says what to do.
func Open(cfg Config) (s *Store, err error) {
	if err := datadir.CheckDescriptors(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("badgerstore: create the data directory: %w", err)
	}
	lock, err := datadir.LockDir(cfg.Dir)
	if err != nil {
		return nil, err
	}
	opts := newOptions(cfg)
	s = &Store{dir: cfg.Dir, opts: opts, lock: lock}
	s.opts.log.Mark, s.opts.log.Install = func() uint64 { return s.current().Mark() }, s.install
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
			s = nil
		}
	}()
	if err := datadir.CheckMapping(lock.File); err != nil {
		return s, err
	}
	if err := opts.Space.RequireAtStart(opts.minFreeBytes); err != nil && (!errors.Is(err, ErrNoSpace) || !hasLog(cfg.Dir)) {
		return s, err // else open removes what is left of an earlier process, and looks again
	}
	recheck := datadir.HasOverlapMarker(cfg.Dir)
	if !recheck {
		if err := datadir.SettleDamage(cfg.Dir, cfg.Identity); err != nil {
			return s, err
		}
	}
	identity, err := datadir.OpenIdentity(cfg.Dir, cfg.Identity)
	if err != nil {
		return s, err
	}
	s.lineage = datadir.ReadLineage(cfg.Dir)
	s.identity.Store(&identity)
	if err := s.open(cfg.Bootstrap, identity.Initialized); err != nil {
		return s, err
	}
	if recheck {
		if err := s.clearDamage(); err != nil {
			return s, err
		}
	}
	if !s.Unverified() {
		if err := s.opts.Verification.Done(); err != nil {
			return s, err
		}
	}
	if identity.Initialized {
		return s, nil
	}
	identity.Initialized = true
	return s, datadir.WriteIdentity(cfg.Dir, identity)
}

// open opens log and state. Until initialized is stored in the identity, the
// first start did not finish and may be begun again.
func (s *Store) open(bootstrap *raftpb.SnapshotMetadata, initialized bool) error {
	var err error
	if s.log, err = raftlog.Open(filepath.Join(s.dir, "log"), s.opts.log, bootstrap, initialized); err != nil {
		return err
	}
	number, mark := s.log.State()
	s.number, s.next = number, number+1
	if err := s.removeOtherStates(); err != nil {
		return err
	}
	dir := s.stateDir(s.number)
	if _, err := os.Stat(dir); err != nil && initialized {
		return datadir.Missing(dir, "the state", err)
	}
	if err := s.opts.makeRoom(dir); err != nil {
		return err
	}
	newest := store.TS(math.MaxUint64)
	if s.opts.rollBack {
		newest = store.EndOf(s.log.Checkpoint())
	}
	if s.state, err = lsm.OpenAt(dir, s.opts.Options, newest); err != nil {
		return err
	}
	if got := s.state.Mark(); got < mark {
		return datadir.Corruptf(dir, "the state ends at mark %d, but the log's checkpoint requires %d", got, mark)
	}
	return datadir.SyncDir(s.dir)
}

func hasLog(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "log"))
	return err == nil
}

// makeRoom demands the space for a start, if need be without what a merge has left in the
// state's directory that did not finish.
func (o options) makeRoom(dir string) error {
	err := o.Space.Require(o.minFreeBytes)
	if !errors.Is(err, ErrNoSpace) {
		return err
	}
	if removeErr := o.RemoveUnlisted(dir); removeErr != nil {
		return errors.Join(err, removeErr)
	}
	return o.Space.Require(o.minFreeBytes)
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
func (s *Store) Log() store.Log { return s.log }

// State implements store.Node.
func (s *Store) State() store.State { return s.current() }

func (s *Store) current() *lsm.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// Failure returns the error after which the state takes no more writes, or nil. Flushes and merges
// run in the background, so the owner of an idle store must poll it.
func (s *Store) Failure() error { return s.current().Failure() }

// FreeBytes implements store.Node: what the disk has left, without what merging takes.
// Called now and then, it keeps that much in reserve.
func (s *Store) FreeBytes() (uint64, error) {
	return s.opts.Space.Available(s.current().MergingBytes())
}

// SpareBytes is FreeBytes plus half of the space for merges, which deletes may use: the merge that
// frees what they have deleted writes less than it reads.
func (s *Store) SpareBytes() (uint64, error) {
	state := s.current()
	return s.opts.Space.Left(state.MergingBytes()/2 + state.BufferedBytes())
}

// Pace is told how many bytes a scrub has just read, and may wait. An error
// ends the scrub with it.
type Pace func(bytes int) error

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
	if err := s.log.Scrub(pace); err != nil {
		return err
	}
	err := state.Scrub(pace)
	if err != nil && s.State() == state { // not replaced by a received one
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return store.ErrClosed
	}
	return s.opts.Verification.Done()
}

// Pause is called with the duration of each step of Reclaim, and may wait. An error ends Reclaim.
type Pause func(took time.Duration) error

// Reclaim frees the disk space of discarded versions. It can be interrupted after any step and
// repeated. Concurrent calls run one after the other. pause may be nil.
func (s *Store) Reclaim(pause Pause) error { return s.current().Reclaim(pause) }

// Reclaimed returns up to which timestamp Reclaim has freed space, and up to which it can now.
func (s *Store) Reclaimed() (done, possible store.TS) { return s.current().Reclaimed() }

// Reclaimable estimates the bytes that Reclaim frees once the versions up to floor are discarded.
func (s *Store) Reclaimable(floor store.TS) (uint64, error) { return s.current().Reclaimable(floor) }

// ReclaimProgress returns how many bytes of tables a running Reclaim has rewritten, and how many it
// began with.
func (s *Store) ReclaimProgress() (done, total uint64) { return s.current().ReclaimProgress() }

// Filler bulk-loads sorted keys into an empty state.
type Filler = lsm.BulkLoader

// Fill starts a bulk load of the state in use, which must be empty.
func (s *Store) Fill() (*Filler, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, store.ErrClosed
	}
	return s.state.BulkLoad(), nil
}

// Unverified reports whether Open left tables to a Scrub.
func (s *Store) Unverified() bool { return s.opts.Verification.Pending.Load() }

// Close implements store.Node. Views that are still open fail afterwards.
func (s *Store) Close() error {
	s.identityMu.Lock() // the directory stays locked until a write in progress has ended
	s.mu.Lock()
	closed, recv, state := s.closed, s.recv, s.state
	s.closed = true
	s.mu.Unlock()
	s.identityMu.Unlock()
	if closed {
		return nil
	}
	var errs []error
	if state != nil { // Neither log nor state waits for a disk that has failed the other.
		_ = s.log.ShareFailure(state.ShareFailure(s.log.ShareFailure(nil)))
	}
	if recv != nil {
		errs = append(errs, recv.drop())
	}
	if state != nil {
		errs = append(errs, state.Close())
	}
	if s.log != nil {
		errs = append(errs, s.log.Close())
	}
	if state != nil && errors.Join(errs...) == nil {
		errs = append(errs, s.opts.Verification.Forget())
	}
	errs = append(errs, s.lock.Release())
	return errors.Join(errs...)
}
