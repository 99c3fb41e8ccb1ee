package lsm

import (
	"bytes"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/core/store"
)

// coldValues returns a view of keys with values of that size, none of which are in the page cache.
func coldValues(t *testing.T, keys, valueBytes int) *stateView {
	t.Helper()
	_, probe := oneTable(t)
	evict(t, probe) // skips the test where that is impossible
	s, value := open(t, config(t.TempDir(), nil)), bytes.Repeat([]byte("v"), valueBytes)
	for n := range keys {
		ok(t, s.Write([]store.Mutation{{Key: coldKey(n), Value: value, TS: store.TS(n + 2)}}))
	}
	ok(t, s.Sync())
	ok(t, s.MergeDown(func(merge func() error) error { return merge() }))
	for _, of := range allTables(s.db) {
		ok(t, unix.Madvise(of.Data, unix.MADV_DONTNEED))
		ok(t, disk.Forget(of.Fd))
	}
	view, err := s.Read(store.TS(keys + 1))
	ok(t, err)
	t.Cleanup(view.Close)
	return view.(*stateView)
}

func TestLongScanLeavesValuesOnDisk(t *testing.T) {
	const keys, valueBytes = 9600, 5 << 10
	view := coldValues(t, keys, valueBytes)
	it := view.Scan(nil, nil, false)
	defer it.Close()
	for n := range keys {
		if !it.Next() || !slices.Equal(it.Key(), coldKey(n)) {
			t.Fatalf("key %d: %v", n, it.Err())
		}
		// As for a record without a checksum of its head.
		if _, verified := it.(store.HeadIterator).Head(testHeadBytes); !verified && len(it.Value()) != valueBytes {
			t.Fatalf("value %d: %v", n, it.Err())
		}
	}
	checkValuesOnDisk(t, view, keys)
}

func TestLongScanLeavesDeletedValuesOnDisk(t *testing.T) {
	const keys, valueBytes = 9600, 5 << 10
	s := coldValues(t, keys, valueBytes).state
	for n := range keys {
		ok(t, s.Write([]store.Mutation{{Key: coldKey(n), Delete: true, TS: keys + 2}}))
	}
	ok(t, s.Flush())
	view, err := s.Read(keys + 2)
	ok(t, err)
	defer view.Close()
	it := view.Scan(nil, nil, false)
	defer it.Close()
	if it.Next() || it.Err() != nil {
		t.Fatalf("key %q: %v", it.Key(), it.Err())
	}
	checkValuesOnDisk(t, view.(*stateView), keys)
}

// checkValuesOnDisk fails if a scan has loaded the values of the second half of the keys.
func checkValuesOnDisk(t *testing.T, view *stateView, keys int) {
	t.Helper()
	var size, cached int
	for _, of := range tablesBetween(view.state.db, stateKey(coldKey(keys/2)), stateKey(coldKey(keys))) {
		size, cached = size+int(of.Size()), cached+cachedBytes(t, of, int(of.Size()))
	}
	if size == 0 || cached > size/4 {
		t.Errorf("the scan has read %d of %d bytes", cached, size)
	}
}
