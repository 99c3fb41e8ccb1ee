package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/badgerstore/wal"
)

// Space tracks the free space of a data directory.
//
// Badger writes memtables and their tables through memory maps, so a full disk kills the process with a signal. Nothing is
// therefore written to Badger unless WorkBytes are free. A merge of tables also needs space for a copy of its input. On a nearly
// full disk, the file RESERVE occupies that space, so that other programs cannot take it. The file shrinks on demand, and grows
// again after the merge.
//
// A merge never waits for space; it aborts and frees what it has written. So a write that lacks
// space waits for running merges before it fails.
type Space struct {
	Dir  string
	Free func(dir string) (uint64, error) // FreeBytes, except in tests
	mu   sync.Mutex                       // guards the reserve file
	// KeepFree is the free space that must remain when optional data, such as the summaries of tables, is written.
	KeepFree uint64
	// Merges is read-locked by each running merge of tables.
	Merges sync.RWMutex
	// mergeOutput is the sum of the counts of all MergeOutputs.
	mergeOutput atomic.Int64
}

const (
	// WorkBytes is the most that is written between two checks of the free space: a flushed
	// memtable, the next memtable, and the finished tables of a merge.
	WorkBytes = 24 << 20
	// reserveBelow is the free space below which the file RESERVE is kept. No disk is fast enough to fill more than this between
	// two checks of the free space.
	reserveBelow = 4 << 30
	// reserveStep is the smallest adjustment of the reserve file's size.
	reserveStep = 4 << 20
)

func (s *Space) reservePath() string { return filepath.Join(s.Dir, "RESERVE") }

// Require is like Take, but waits for running merges of tables before it fails. Once no merge is running, a request for at least
// WorkBytes succeeds even if up to WorkBytes/2 are lacking. That lets a node that has stopped for lack of space replay its log
// and delete keys.
func (s *Space) Require(bytes uint64) error {
	err := s.Take(bytes, 0)
	if !errors.Is(err, ErrNoSpace) {
		return err
	}
	s.Merges.Lock()
	defer s.Merges.Unlock()
	if err = s.Take(bytes, 0); errors.Is(err, ErrNoSpace) && bytes >= WorkBytes && s.Take(bytes-WorkBytes/2, 0) == nil {
		return nil
	}
	return err
}

// Take shrinks the reserve file until the given bytes are free, but leaves at least keep bytes in the reserve. If that is
// impossible, it changes nothing and returns ErrNoSpace.
func (s *Space) Take(bytes, keep uint64) error {
	if free, err := s.Free(s.Dir); err != nil || free >= bytes {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.Free(s.Dir)
	if err != nil || free >= bytes {
		return err
	}
	held, missing := s.reserved(), bytes-free
	if held < missing+keep {
		return s.errNoSpace(free+held, bytes+keep)
	}
	return s.resize(held, held-missing)
}

// Check returns ErrNoSpace if less than the given number of bytes is free. The space of the reserve file counts as free.
func (s *Space) Check(bytes uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.Free(s.Dir)
	if all := free + s.reserved(); err == nil && all < bytes {
		return s.errNoSpace(all, bytes)
	}
	return err
}

func (s *Space) errNoSpace(all, bytes uint64) error {
	return fmt.Errorf("%w: %s has %d MiB left, %d MiB are needed to continue: free some space first", ErrNoSpace, s.Dir, all>>20, bytes>>20)
}

// RequireAtStart is like Require. If little space is left for replaying the Raft log, it first removes the spare files that the
// log keeps for reuse.
func (s *Space) RequireAtStart(bytes uint64) error {
	if err := s.Check(max(bytes, 2*WorkBytes)); errors.Is(err, ErrNoSpace) {
		if spareErr := wal.RemoveSpares(filepath.Join(s.Dir, "log")); spareErr != nil {
			return errors.Join(err, spareErr)
		}
	}
	return s.Require(bytes)
}

// Available sizes the reserve file for a merge of tables that needs mergeBytes, and returns how much the store may grow.
func (s *Space) Available(mergeBytes uint64) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.Free(s.Dir)
	if err != nil {
		return 0, err
	}
	held := s.reserved()
	all, needed := free+held, mergeBytes+WorkBytes
	// Another program may consume any space that the reserve file releases, so release little here. Require releases more when a
	// write needs it.
	want := min(needed, max(less(all, WorkBytes), min(held, less(all, 2*reserveStep))))
	if all >= reserveBelow {
		want = 0
	}
	if want+reserveStep <= held || held+reserveStep <= want || (want == 0 && held > 0) {
		if err := s.resize(held, want); err != nil {
			return 0, err
		}
	}
	return s.left(all, mergeBytes), nil
}

// Left is like Available, but does not resize the reserve file.
func (s *Space) Left(mergeBytes uint64) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.Free(s.Dir)
	return s.left(free+s.reserved(), mergeBytes), err
}

// left returns what remains of the free bytes after a merge that needs mergeBytes has got its space. A running merge has taken
// some of that already.
func (s *Space) left(free, mergeBytes uint64) uint64 {
	return less(free+uint64(s.mergeOutput.Load()), mergeBytes+2*WorkBytes)
}

func less(a, b uint64) uint64 { return a - min(a, b) }

func (s *Space) reserved() uint64 {
	info, err := os.Stat(s.reservePath())
	if err != nil {
		return 0
	}
	return uint64(info.Size())
}

// resize changes the size of the reserve file. If the file system cannot allocate more space, the file keeps its size, without an
// error.
func (s *Space) resize(held, want uint64) error {
	if want == 0 {
		if err := os.Remove(s.reservePath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("badgerstore: release reserved disk space: %w", err)
		}
		return nil
	}
	f, err := os.OpenFile(s.reservePath(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("badgerstore: reserve disk space: %w", err)
	}
	defer f.Close()
	if want > held {
		if disk.Reserve(f, int64(held), int64(want-held)) == nil {
			return nil
		}
		want = held
	}
	if err := f.Truncate(int64(want)); err != nil {
		return fmt.Errorf("badgerstore: change the reserved disk space: %w", err)
	}
	return nil
}

// FreeBytes returns the space on the file system of dir that is available to this process.
func FreeBytes(dir string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, fmt.Errorf("badgerstore: free space of %s: %w", dir, err)
	}
	return available(&st), nil
}

// DiskBytes returns the size of the file system of dir.
func DiskBytes(dir string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, fmt.Errorf("badgerstore: size of the disk of %s: %w", dir, err)
	}
	return st.Blocks * disk.Fragment(&st), nil
}

func available(st *unix.Statfs_t) uint64 { return st.Bavail * disk.Fragment(st) }
