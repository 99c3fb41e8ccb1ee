package badgerstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/kvorum/kvorum/libs/core/store"
)

// Keys of a state database: statePrefix and the key, so that none collides with
// those that Badger reserves. The Badger version is the TS. The value: CRC-32C
// over TS (8, big-endian), key and value (4), then the value. A deletion is
// one of Badger's, with an empty value.
//
// markKey, without a value, counts the Syncs in its version. Badger stops
// reading a memtable's file at the first damaged record; a state whose mark is
// below the one that the log recorded with its checkpoint has lost something.
const (
	statePrefix = 'k'
	markKey     = "m"
	sumBytes    = 4
)

// state implements store.State.
type state struct {
	dir string
	db  *badger.DB

	// open is read-locked by everything that is inside the database and
	// written by close alone.
	open   sync.RWMutex
	closed bool

	pending    *pending
	background sync.WaitGroup // hand-overs and what Reclaim does, begun with open locked

	syncMu sync.Mutex    // held by Sync
	mark   atomic.Uint64 // Syncs that returned

	failMu sync.Mutex
	failed error // of a write or a flush, which is final

	viewMu    sync.Mutex
	views     map[*stateView]struct{}
	discarded store.TS // what Discard asked for
	reclaimed store.TS // the floor of the last Reclaim

	reclaiming sync.Mutex // held by Reclaim

	filler *Filler // while there is one, Badger takes nothing else; of Write's caller
}

var _ store.State = (*state)(nil)

func openState(dir string, opts options) (*state, error) {
	s := &state{dir: dir, views: make(map[*stateView]struct{})}
	c := newCommitter(func(err error) { _ = s.fail(err) }) // the next write tells of it
	b := opts.badger(dir)
	db, err := openBadger(b.WithLogger(flushLogger{b.Logger, c.flushFailed}), opts.verification)
	if err != nil {
		return nil, err
	}
	s.db, c.db = db, db
	// A replayed memtable can be older than tables in level 0, so the first merge must include it.
	if err := c.flushed(); err != nil {
		return nil, errors.Join(err, closeBadger(dir, db.Close, true))
	}
	s.pending = newPending(c, opts)
	s.pending.merger.damaged = c.onError
	s.background.Go(s.pending.merger.run)
	s.background.Go(s.keepPlaces)
	mark, err := s.readMark()
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.mark.Store(mark)
	return s, nil
}

func (s *state) readMark() (mark uint64, err error) {
	defer guard(s.dir, &err)
	txn := s.db.NewTransactionAt(math.MaxUint64, false)
	defer txn.Discard()
	item, err := txn.Get([]byte(markKey))
	if errors.Is(err, badger.ErrKeyNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, corruptf(s.dir, "%v", err)
	}
	return item.Version(), nil
}

// Write implements store.State.
func (s *state) Write(muts []store.Mutation) error {
	s.open.RLock()
	defer s.open.RUnlock()
	if err := s.writable(); err != nil {
		return err
	}
	for _, m := range muts {
		if err := checkMutation(m); err != nil {
			return fmt.Errorf("badgerstore: %w", err)
		}
	}
	switch full, late := s.pending.add(muts); {
	case s.filler != nil:
		if s.pending.held() < heldBytes {
			return nil
		}
		return s.filler.Close()
	case late:
		return s.settle()
	case !full:
		return nil
	}
	// One hand-over at a time. If they do not keep up, the next one has more, and in the end
	// the writer waits.
	if !s.pending.handing.TryLock() {
		if s.pending.held() < aheadBytes {
			return nil
		}
		s.pending.handing.Lock()
	}
	s.background.Go(func() {
		defer s.pending.handing.Unlock()
		_ = s.fail(s.pending.handOver(s.db)) // the next write tells of it
	})
	return nil
}

// settle has Badger have all that was written.
func (s *state) settle() error { return s.fail(s.pending.settle(s.db)) }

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

// appendSealed appends the stored form of m's value.
func appendSealed(b []byte, m *store.Mutation) []byte {
	b = binary.BigEndian.AppendUint32(b, stateSum(m.TS, m.Key, m.Value))
	return append(b, m.Value...)
}

// unseal verifies a stored value and returns the part of it that was given to
// Write.
func (s *state) unseal(ts uint64, key, stored []byte) ([]byte, error) {
	if len(stored) < sumBytes || binary.BigEndian.Uint32(stored) != stateSum(store.TS(ts), key, stored[sumBytes:]) {
		return nil, corruptf(s.dir, "checksum of key %q at %d", key, ts)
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
func (s *state) Sync() error {
	s.open.RLock()
	defer s.open.RUnlock()
	if err := s.writable(); err != nil {
		return err
	}
	s.syncMu.Lock()
	defer s.syncMu.Unlock()
	if err := s.settle(); err != nil {
		return err
	}
	if err := s.pending.space.demand(workBytes); err != nil {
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
	// After this, nothing durable depends on a memtable file without a mark: see removeStaleMemtables.
	if err := s.pending.committer.flushed(); err != nil {
		return s.fail(err)
	}
	if err := syncMemFiles(s.dir); err != nil {
		return s.fail(err)
	}
	s.mark.Store(next)
	return nil
}

// writable is called with open locked.
func (s *state) writable() error {
	if s.closed {
		return store.ErrClosed
	}
	s.failMu.Lock()
	defer s.failMu.Unlock()
	return s.failed
}

func (s *state) fail(err error) error {
	if err == nil {
		return nil
	}
	s.failMu.Lock()
	defer s.failMu.Unlock()
	s.failed = fmt.Errorf("%w: %s: %w", ErrFailed, s.dir, err)
	return s.failed
}

// Read implements store.State.
func (s *state) Read(ts store.TS) (store.View, error) {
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

// Discard implements store.State. Badger drops the versions when it compacts
// the tables they are in.
func (s *state) Discard(ts store.TS) {
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	s.discarded = max(s.discarded, ts)
	s.permit()
}

// permit tells the merger what may go: all that no open view needs.
func (s *state) permit() { s.pending.merger.floor.Store(uint64(s.floor())) }

// floor is up to where nobody needs any but the newest versions. viewMu is locked.
func (s *state) floor() store.TS {
	floor := s.discarded
	for v := range s.views {
		floor = min(floor, v.ts)
	}
	return floor
}

func (s *state) release(v *stateView) {
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	delete(s.views, v)
	if v.ts < s.discarded {
		s.permit()
	}
}

// Bytes implements store.State: tables, memtables and what waits for Badger, without what a
// merge is writing.
func (s *state) Bytes() (bytes uint64) {
	s.open.RLock()
	defer s.open.RUnlock()
	if s.closed {
		return 0
	}
	for _, l := range s.db.Levels() {
		bytes += uint64(l.Size)
	}
	return bytes + diskBytes(s.dir, ".mem") + uint64(s.pending.held())
}

// mergingBytes is how much more disk the state may take for a while: the new tables, and
// what memory holds, are merged with the level below them, and removed once the result
// is written.
func (s *state) mergingBytes() (bytes uint64) {
	s.open.RLock()
	defer s.open.RUnlock()
	if s.closed {
		return 0
	}
	memtables, _ := memNumbers(s.dir)                                   // none where the disk fails, which others find
	bytes = uint64(len(memtables)+1) * uint64(s.db.Opts().MemTableSize) // and one that is begun meanwhile
	for _, l := range s.db.Levels() {
		bytes += uint64(l.Size)
		if l.Level > 0 && l.Size > 0 {
			break
		}
	}
	return bytes
}

func (s *state) close() error {
	s.open.Lock()
	defer s.open.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	close(s.pending.merger.stop)
	if s.filler != nil {
		_ = s.filler.cancel() // what it has filled is of no use
	}
	s.failMu.Lock()
	failed := s.failed != nil
	s.failMu.Unlock()
	// Badger writes out what it has in memory. The log has that as well.
	if err := s.pending.space.demand(workBytes); errors.Is(err, ErrNoSpace) {
		return fmt.Errorf("%w: %s: %w", ErrNotClosed, s.dir, err)
	}
	return closeBadger(s.dir, func() (err error) {
		s.background.Wait()
		if !failed {
			err = s.settle()
		}
		return errors.Join(err, s.pending.committer.close())
	}, failed)
}

// remove closes the state and deletes its files.
func (s *state) remove() error { return errors.Join(s.close(), os.RemoveAll(s.dir)) }
