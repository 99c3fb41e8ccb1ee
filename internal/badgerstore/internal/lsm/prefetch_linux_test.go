package lsm

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"
	"unsafe"

	"github.com/dgraph-io/badger/v4/table"
	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

const coldKeys = 1500

func coldKey(n int) []byte { return fmt.Appendf(nil, "key/%04d", n) }

func coldValue(n int) []byte { return bytes.Repeat(fmt.Appendf(nil, "<%06d>", n), 250) }

// oneTable returns a view of a state with one table of 3 MB.
func oneTable(t *testing.T) (*stateView, *table.Table) {
	t.Helper()
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1 << 20
	s := open(t, cfg)
	var muts []store.Mutation
	for n := range coldKeys {
		muts = append(muts, store.Mutation{Key: coldKey(n), Value: coldValue(n), TS: 1})
	}
	ok(t, s.Write(muts))
	ok(t, s.Flush())
	view, err := s.Read(1)
	ok(t, err)
	t.Cleanup(view.Close)
	tables := allTables(s.db)
	if len(tables) != 1 {
		t.Fatalf("%d tables", len(tables))
	}
	return view.(*stateView), tables[0]
}

// cachedBytes returns how much of a table's first n bytes is in the page cache.
func cachedBytes(t *testing.T, of *table.Table, n int) int {
	t.Helper()
	pages := make([]byte, n/os.Getpagesize()+1)
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&of.Data[0])), uintptr(n), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	return bytes.Count(pages, []byte{1}) * os.Getpagesize()
}

func TestExtent(t *testing.T) {
	_, of := oneTable(t)
	for n := range coldKeys {
		offset, length := sstable.Extent(of, stateKey(coldKey(n)))
		if length > 2*defaultBlockBytes || !bytes.Contains(of.Data[offset:offset+length], coldValue(n)) {
			t.Fatalf("key %d: %d bytes at %d", n, length, offset)
		}
	}
	if _, length := sstable.Extent(of, stateKey(coldKey(coldKeys))); length > 0 {
		t.Errorf("%d bytes for a key beyond the table", length)
	}
}

// watched is the part of oneTable that is far from its index.
const watched = 2 << 20

// evict removes a table from the page cache.
func evict(t *testing.T, of *table.Table) {
	t.Helper()
	ok(t, unix.Madvise(of.Data, unix.MADV_DONTNEED))
	ok(t, disk.Forget(of.Fd))
	if cachedBytes(t, of, watched) > 0 || !disk.Uncached(of.Fd, make([]byte, 2*defaultBlockBytes), watched+4*defaultBlockBytes) {
		t.Skip("this file system does not evict, or cannot tell what is cached")
	}
}

// A node that is behind applies large batches. Prefetching one must not turn prefetching off for the next.
func TestPrefetchKeepsColdMode(t *testing.T) {
	view, of := oneTable(t)
	evict(t, of)
	view.state.cold.Store(1)
	var keys [][]byte
	for n := range 4 * coldLookups {
		keys = append(keys, coldKey(n))
	}
	view.Prefetch(slices.Values(keys))
	_, err := of.Fd.ReadAt(make([]byte, watched), 0) // waits for the reads
	ok(t, err)
	for _, key := range keys {
		_, err := view.Get(key)
		ok(t, err)
	}
	if view.state.cold.Load() <= 0 {
		t.Error("the next batch would not be prefetched")
	}
}

// A key that shares its slot with a key of another table does not read that table.
func TestIndexCollisionReadsNothing(t *testing.T) {
	view, of := oneTable(t)
	evict(t, of)
	for n := range 100 * coldKeys {
		view.state.pending.index.Find(fmt.Appendf(nil, "other/%d", n), &view.room)
	}
	if n := cachedBytes(t, of, watched); n > 0 {
		t.Errorf("%d bytes were read", n)
	}
}

// Lookups that miss the page cache read their blocks, and not the kernel's read-ahead window.
func TestColdLookups(t *testing.T) {
	view, of := oneTable(t)
	evict(t, of)
	// A hash collision in the key index would read another key's block.
	view.state.pending.index.Reset(coldKeys, 1)
	view.state.cold.Store(coldLookups)
	for _, n := range []int{204, 404, 604} {
		value, err := view.Get(coldKey(n))
		ok(t, err)
		if !bytes.Equal(value, coldValue(n)) {
			t.Fatalf("key %d has another value", n)
		}
	}
	before := cachedBytes(t, of, watched)
	if before > 3*loadBytesMax {
		t.Errorf("three lookups read %d bytes", before)
	}
	view.Prefetch(slices.Values([][]byte{coldKey(104), coldKey(304)}))
	waittest.Until(t, "both blocks", func() bool { return cachedBytes(t, of, watched) >= before+3*defaultBlockBytes/2 })
}

// The kernel reads ahead when a read continues cached pages, which on a partly cached table is most often a coincidence.
func TestColdLookupsStartNoReadAhead(t *testing.T) {
	view, of := oneTable(t)
	evict(t, of)
	view.state.cold.Store(coldLookups)
	const keys = 200
	for n := range keys {
		_, err := view.Get(coldKey(n))
		ok(t, err)
	}
	offset, length := sstable.Extent(of, stateKey(coldKey(keys-1)))
	// A hash collision in the key index reads another block.
	if n, needed := cachedBytes(t, of, watched), offset+length; n > needed+2*loadBytesMax {
		t.Errorf("%d bytes were read for blocks of %d", n, needed)
	}
}

// The key index knows the table with the newest version, so tables with older ones are not read.
func TestColdLookupsSkipOlderVersions(t *testing.T) {
	first, older := oneTable(t)
	s := first.state
	var muts []store.Mutation
	for n := range coldKeys {
		muts = append(muts, store.Mutation{Key: coldKey(n), Value: coldValue(n), TS: 2})
	}
	ok(t, s.Write(muts))
	ok(t, s.Flush())
	view, err := s.Read(2)
	ok(t, err)
	defer view.Close()
	evict(t, older)
	s.cold.Store(coldKeys)
	for n := 0; n < coldKeys; n += 10 {
		view.(store.Prefetcher).Prefetch(slices.Values([][]byte{coldKey(n)}))
		_, err := view.Get(coldKey(n))
		ok(t, err)
	}
	// A key that shares its slot is searched for in all tables.
	if n := cachedBytes(t, older, watched); n > watched/4 {
		t.Errorf("%d bytes of older versions were read", n)
	}
}
