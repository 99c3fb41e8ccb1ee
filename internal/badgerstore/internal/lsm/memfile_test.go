package lsm

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// written returns the beginning of a file in which Badger has written "key" at version 7.
func written(t testing.TB) []byte {
	t.Helper()
	ok := func(err error) {
		t.Helper()
		must.OK(t, err)
	}
	dir := t.TempDir()
	db, err := badger.OpenManaged(badger.DefaultOptions(dir).WithMemTableSize(8 << 20).WithLogger(nil))
	ok(err)
	batch := db.NewManagedWriteBatch()
	ok(batch.SetEntryAt(badger.NewEntry([]byte("key"), bytes.Repeat([]byte("v"), 200)), 7))
	ok(batch.Flush())
	file, err := os.ReadFile(filepath.Join(dir, "00001.mem"))
	ok(err)
	ok(db.Close())
	return file[:400]
}

func TestRecords(t *testing.T) {
	file := written(t)
	got := slices.Collect(memRecords(file))
	if len(got) != 1 || string(got[0].Key) != "key" || got[0].Version != 7 {
		t.Fatalf("got %+v", got)
	}
	for at := memFileHeaderBytes; at < memFileHeaderBytes+got[0].Size; at++ {
		flipped := bytes.Clone(file)
		flipped[at] ^= 1
		for _, damaged := range [][]byte{flipped, file[:at]} {
			for r := range memRecords(damaged) {
				t.Errorf("damage at byte %d: got %+v", at, r)
			}
		}
	}
}

func FuzzRecords(f *testing.F) {
	f.Add(written(f))
	f.Fuzz(func(t *testing.T, file []byte) {
		end := memFileHeaderBytes
		for r := range memRecords(file) {
			end += r.Size
			if end > len(file) || len(r.Key) == 0 {
				t.Fatalf("record %+v ends at %d of %d", r, end, len(file))
			}
		}
	})
}
