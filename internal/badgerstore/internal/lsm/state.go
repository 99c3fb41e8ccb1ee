// Package lsm implements store.State on Badger's LSM tree, with its own write buffer and compactor.
//
// The state is a keyspace in which each version has a timestamp from the Raft log. It need not be durable between two calls of
// Sync, because the log can be replayed (see package store). The design relies on that to write in large batches. In this
// package, "merge" means an LSM compaction, and "compaction" is left to the store's MVCC history.
//
// # Writes
//
//  1. State.Write adds versions to a buffer in memory (pending.go).
//  2. A full buffer is handed over to Badger in the background (flush.go). A large batch is written directly as a table of level
//     0 (newtable.go), and a small batch goes through Badger's memtable.
//  3. The compactor's goroutine merges tables into lower levels (compactor.go), and drops the versions that were discarded and
//     that no open view needs. If it falls behind, writes are slowed down and finally stalled (stall.go).
//
// Every change to the database goes through the committer (committer.go), which allows none after the first error.
//
// # Reads
//
// A view reads as of one timestamp. Get looks in the write buffer, then in the key index (package keyindex), and only then
// searches Badger. A scan merges Badger's iterator with the buffered writes, which it sorts with github.com/tidwall/btree because
// that tree can be read while it grows. A write leaves the buffer only after Badger has it, so a reader always finds it in one of
// the two.
//
// Decisions 27, 28, 29 and 41 in docs/internals/decisions give the reasons.
//
// # Durability
//
// Badger's own Sync does not cover memtables that were rotated and not yet
// flushed (TestBadgerSyncSkipsRotatedMemtables), so memfiles.go flushes the
// write-ahead file of every memtable itself. A table that Badger creates from a
// memtable is on disk before the memtable's file is deleted. Values never reach
// Badger's value log, because they are below its threshold.
package lsm

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

// These constants define the stored form of a version. Badger's key is statePrefix followed by the key, so that no key collides
// with those that Badger reserves. Badger's version is the timestamp (store.TS). Badger's value is a 4-byte checksum followed by
// the value. The checksum is the CRC-32C of the timestamp (8 bytes, big-endian), the key and the value. A deletion is a Badger
// tombstone with an empty value.
//
// markKey is a key without a value. Its version, the "mark", counts the calls of Sync, and the Raft log records the mark with
// each checkpoint. If a state's mark is below the mark in the log, the state has lost synced data. This check is needed because
// Badger silently stops reading a memtable's file at the first corrupt record.
const (
	statePrefix = 'k'
	markKey     = "m"
	sumBytes    = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// State implements store.State.
type State struct {
	dir string
	db  *badger.DB

	// open is read-locked by every operation that uses the database, and write-locked only by Close.
	open   sync.RWMutex
	closed bool

	cold     atomic.Int32 // how many more lookups check the page cache: see prefetch.go
	longScan int64        // see Shape.LongScanBytes

	pending    *pending
	background sync.WaitGroup // flushes of the write buffer, merges and steps of Reclaim; none starts after Close

	syncMu sync.Mutex    // held by Sync
	mark   atomic.Uint64 // the number of successful Syncs: see markKey

	failMu sync.Mutex
	failed error // the error of a write or flush; the state accepts no writes after it

	viewMu    sync.Mutex
	views     map[*stateView]struct{}
	discarded store.TS // the highest timestamp passed to Discard
	reclaimed store.TS // the timestamp up to which the last Reclaim dropped old versions

	reclaiming  sync.Mutex                  // held by Reclaim
	reclaimWork atomic.Pointer[reclaimWork] // while Reclaim runs

	// loader is set during a bulk load, in which no other writes are handed over to Badger. It belongs to the goroutine that
	// calls Write.
	loader *BulkLoader
}

var _ store.State = (*State)(nil)

// Open opens or creates the state in dir.
func Open(dir string, opts Options) (*State, error) { return OpenAt(dir, opts, math.MaxUint64) }

// OpenAt is like Open, but first removes all versions above ts.
func OpenAt(dir string, opts Options, ts store.TS) (*State, error) {
	if err := badgerx.Verify(); err != nil {
		return nil, err
	}
	s := &State{dir: dir, longScan: cmp.Or(opts.LongScanBytes, defaultLongScanBytes), views: make(map[*stateView]struct{})}
	c := newCommitter(func(err error) { _ = s.fail(err) }) // State.Failure and the next write return the error
	b := opts.badger(dir)
	db, err := openBadger(b.WithLogger(badgerx.FlushLogger{Logger: b.Logger, Failed: c.flushFailed}), opts.Verification)
	if err != nil {
		return nil, err
	}
	s.db, c.db = db, db
	// A replayed memtable can be older than tables in level 0, so the first merge must include it.
	if err := c.flushed(); err != nil {
		return nil, errors.Join(err, closeBadger(dir, db.Close, true))
	}
	if err := newCompactor(c, opts, newIndex(opts, 0, ts)).rollBack(ts); err != nil {
		return nil, errors.Join(err, closeBadger(dir, c.close, true))
	}
	s.pending = newPending(c, opts)
	s.pending.compactor.fail, s.pending.compactor.budget = c.onError, opts.Budget
	s.background.Go(s.pending.compactor.run)
	s.background.Go(s.maintainIndex)
	mark, err := s.readMark()
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.mark.Store(mark)
	return s, nil
}

func (s *State) readMark() (mark uint64, err error) {
	defer datadir.Guard(s.dir, &err)
	txn := s.db.NewTransactionAt(math.MaxUint64, false)
	defer txn.Discard()
	item, err := txn.Get([]byte(markKey))
	if errors.Is(err, badger.ErrKeyNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, datadir.Unreadable(s.dir, err)
	}
	return item.Version(), nil
}

// Mark returns how many Syncs have succeeded since the state was created.
func (s *State) Mark() uint64 { return s.mark.Load() }

// Write implements store.State.
func (s *State) Write(muts []store.Mutation) error {
	s.open.RLock()
	defer s.open.RUnlock()
	if err := s.writable(); err != nil {
		return err
	}
	size := 0
	for _, m := range muts {
		if err := checkMutation(m); err != nil {
			return fmt.Errorf("badgerstore: %w", err)
		}
		size += storedBytes(&m)
	}
	s.pending.compactor.slowDown(size)
	full, late, tied := s.pending.add(muts)
	switch {
	case s.loader != nil:
		if s.pending.held() < bulkBufferBytes {
			return nil
		}
		return s.loader.Close()
	case late:
		return s.Flush()
	case !full:
		return nil
	}
	// Only one buffer is passed to Badger at a time. Meanwhile the next buffer keeps growing, and the writer waits only when
	// aheadBytes are buffered. A large delete (its writes are "tied": they share a timestamp) waits at once, because its small
	// rows take several times their size in memory.
	if !s.pending.handing.TryLock() {
		if !tied && s.pending.held() < aheadBytes && !s.pending.scarce {
			return nil
		}
		s.pending.handing.Lock()
	}
	s.background.Go(func() {
		defer s.pending.handing.Unlock()
		_ = s.fail(s.pending.flushLocked(s.db, noPause)) // State.Failure and the next write return the error
	})
	return nil
}

func checkMutation(m store.Mutation) error {
	switch {
	case len(m.Key) == 0 || len(m.Key) > store.MaxStateKeyBytes:
		return fmt.Errorf("state key of %d bytes, must be 1 to %d", len(m.Key), store.MaxStateKeyBytes)
	case !m.Delete && len(m.Value) > store.MaxStateValueBytes:
		return fmt.Errorf("state value of %d bytes, must be at most %d", len(m.Value), store.MaxStateValueBytes)
	case m.TS == 0 || m.TS == math.MaxUint64:
		return fmt.Errorf("state key written at TS %d", m.TS)
	}
	return nil
}

func stateKey(key []byte) []byte {
	k := make([]byte, 0, 1+len(key))
	return append(append(k, statePrefix), key...)
}

// appendSealed appends the stored form of m's value: its checksum, then the value.
func appendSealed(b []byte, m *store.Mutation) []byte {
	b = binary.BigEndian.AppendUint32(b, stateSum(m.TS, m.Key, m.Value))
	return append(b, m.Value...)
}

// unseal verifies a stored value and returns the part of it that was given to
// Write.
func (s *State) unseal(ts uint64, key, stored []byte) ([]byte, error) {
	if len(stored) < sumBytes || binary.BigEndian.Uint32(stored) != stateSum(store.TS(ts), key, stored[sumBytes:]) {
		return nil, datadir.Corruptf(s.dir, "checksum of key %q at %d", key, ts)
	}
	return stored[sumBytes:len(stored):len(stored)], nil
}

func stateSum(ts store.TS, key, value []byte) uint32 {
	var head [8]byte
	binary.BigEndian.PutUint64(head[:], uint64(ts))
	sum := crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, key)
	return crc32.Update(sum, castagnoli, value)
}

// Sync implements store.State. Writes go on meanwhile.
func (s *State) Sync() error {
	s.open.RLock()
	defer s.open.RUnlock()
	if err := s.writable(); err != nil {
		return err
	}
	s.syncMu.Lock()
	defer s.syncMu.Unlock()
	s.pending.handing.Lock()
	err := s.pending.flushLocked(s.db, s.pending.compactor.budget.Pacer(context.Background(), s.pending.checkpointShare))
	s.pending.handing.Unlock()
	if err != nil {
		return s.fail(err)
	}
	if err := s.pending.space.Require(datadir.WorkBytes); err != nil {
		return s.fail(err)
	}
	next := s.mark.Load() + 1
	txn := s.db.NewTransactionAt(math.MaxUint64, true)
	defer txn.Discard()
	if err := txn.Set([]byte(markKey), nil); err != nil {
		return s.fail(err)
	}
	if err := s.pending.committer.write(func() error { return txn.CommitAt(next, nil) }); err != nil {
		return s.fail(err)
	}
	// Wait until the earlier memtables have been flushed. Then nothing durable depends on a memtable file that lacks markKey,
	// which removeStaleMemtables relies on.
	if err := s.pending.committer.flushed(); err != nil {
		return s.fail(err)
	}
	if err := syncMemFiles(s.dir); err != nil {
		return s.fail(err)
	}
	s.mark.Store(next)
	return nil
}

// writable returns an error if the state is closed or has failed. s.open must be locked.
func (s *State) writable() error {
	if s.closed {
		return store.ErrClosed
	}
	return s.Failure()
}

func (s *State) fail(err error) error {
	if err == nil {
		return nil
	}
	s.failMu.Lock()
	defer s.failMu.Unlock()
	s.failed = fmt.Errorf("%w: %s: %w", datadir.ErrFailed, s.dir, err)
	return s.failed
}

// Failure returns the error after which the state takes no more writes, or nil.
func (s *State) Failure() error { return s.ShareFailure(nil) }

// ShareFailure makes the state fail with the given error, unless that error is nil or the state has failed already. It returns
// the error with which the state has failed, or nil.
func (s *State) ShareFailure(other error) error {
	s.failMu.Lock()
	defer s.failMu.Unlock()
	s.failed = cmp.Or(s.failed, other)
	return s.failed
}

// Read implements store.State.
func (s *State) Read(ts store.TS) (store.View, error) {
	s.open.RLock()
	defer s.open.RUnlock()
	if s.closed {
		return nil, store.ErrClosed
	}
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	if ts < s.discarded {
		return nil, fmt.Errorf("badgerstore: read at %d, discarded to %d: %w", ts, s.discarded, store.ErrDiscarded)
	}
	v := &stateView{state: s, ts: ts}
	s.views[v] = struct{}{}
	return v, nil
}

// Discard implements store.State. The versions are dropped when the tables that contain them are merged.
func (s *State) Discard(ts store.TS) {
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	s.discarded = max(s.discarded, ts)
	s.permit()
}

// permit tells the compactor the oldest timestamp that may still be read, so that merges drop the versions that no reader needs.
// viewMu must be held.
func (s *State) permit() { s.pending.compactor.floor.Store(uint64(s.floor())) }

// floor returns the oldest timestamp as of which the state may still be read. Of a key's versions up to the floor, only the
// newest is needed. viewMu must be held.
func (s *State) floor() store.TS {
	floor := s.discarded
	for v := range s.views {
		floor = min(floor, v.ts)
	}
	return floor
}

func (s *State) release(v *stateView) {
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	delete(s.views, v)
	if v.ts < s.discarded {
		s.permit()
	}
}

// Bytes implements store.State. It counts tables, memtables and buffered writes, but not the output of a running merge. The
// tables' summaries (compact copies of their keys) are left out too, because a merge that adds summaries could otherwise take the
// state over its quota.
func (s *State) Bytes() (bytes uint64) {
	s.open.RLock()
	defer s.open.RUnlock()
	if s.closed {
		return 0
	}
	for _, t := range allTables(s.db) {
		bytes += sstable.DataBytes(t)
	}
	for _, path := range badgerx.Memtables(s.db) {
		bytes += datadir.FileBytes(path)
	}
	return bytes + s.BufferedBytes()
}

// BufferedBytes returns the size of the writes that are not handed over to Badger yet.
func (s *State) BufferedBytes() uint64 { return uint64(s.pending.held()) }

// MergingBytes returns how much additional disk space the state may need temporarily. The tables of level 0 and the memtables are
// merged with the level below them, and the inputs are removed only after the output is written.
func (s *State) MergingBytes() (bytes uint64) {
	s.open.RLock()
	defer s.open.RUnlock()
	if s.closed {
		return 0
	}
	bytes = uint64(len(badgerx.Memtables(s.db))+1) * uint64(s.db.Opts().MemTableSize) // plus one memtable that may be started meanwhile
	most := int64(math.MaxInt64)
	for _, l := range s.db.Levels() {
		bytes += uint64(min(l.Size, most))
		if l.Level > 0 && l.Size > 0 {
			break
		}
		// The base level is empty after a snapshot, a restore or Reclaim. The levels below it are merged a few tables at a time.
		if l.IsBaseLevel {
			most = s.db.Opts().BaseLevelSize
		}
	}
	return bytes
}

func (s *State) Close() error {
	s.open.Lock()
	defer s.open.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	close(s.pending.compactor.stop)
	if s.loader != nil {
		_ = s.loader.cancel() // the tables of an unfinished bulk load are of no use
	}
	failed := s.ShareFailure(nil) != nil
	// Closing flushes Badger's memtables, which needs disk space. Without space, leave Badger open: the Raft log has the same
	// data.
	if err := s.pending.space.Require(datadir.WorkBytes); errors.Is(err, datadir.ErrNoSpace) {
		return fmt.Errorf("%w: %s: %w", datadir.ErrNotClosed, s.dir, err)
	}
	return closeBadger(s.dir, func() (err error) {
		s.background.Wait()
		if !failed {
			err = s.Flush()
		}
		return errors.Join(err, s.pending.committer.close())
	}, failed)
}

// Remove closes the state and deletes its files.
func (s *State) Remove() error { return errors.Join(s.Close(), os.RemoveAll(s.dir)) }

// Tables lists the state's tables. It holds s.open because Badger reads the tables' indexes, which Close unmaps.
func (s *State) Tables() ([]badger.TableInfo, error) {
	s.open.RLock()
	defer s.open.RUnlock()
	if s.closed {
		return nil, store.ErrClosed
	}
	return s.db.Tables(), nil
}

// Scrub verifies the state's tables, which may be merged or closed meanwhile.
func (s *State) Scrub(pace func(bytes int) error) error {
	tables, err := s.Tables()
	if err != nil {
		return err
	}
	for _, t := range tables {
		failed := sstable.CheckTables(s.dir, []uint64{t.ID}, true, pace)
		if failed == nil {
			continue
		}
		now, err := s.Tables()
		if err != nil {
			return err
		}
		// The failure counts only if the table still exists. Otherwise a merge has truncated and removed it meanwhile.
		if slices.ContainsFunc(now, func(n badger.TableInfo) bool { return n.ID == t.ID }) {
			return failed
		}
	}
	return nil
}
