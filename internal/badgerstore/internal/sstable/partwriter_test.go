package sstable

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// However a table is divided into writes, the device gets it part by part.
func TestTablesAreSentInParts(t *testing.T) {
	data := make([]byte, 3*partBytes+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	for _, size := range []int{1000, SpillBytes, partBytes, partBytes + 1, len(data)} {
		var file bytes.Buffer
		var sentAt []int
		w := &partWriter{file: &file, writeBack: func() error {
			sentAt = append(sentAt, file.Len())
			return nil
		}}
		for p := range slices.Chunk(data, size) {
			n, err := w.Write(p)
			must.OK(t, err)
			if n != len(p) {
				t.Fatalf("%d of %d bytes were written", n, len(p))
			}
		}
		if !bytes.Equal(file.Bytes(), data) {
			t.Errorf("writes of %d bytes: the file differs", size)
		}
		if want := []int{partBytes, 2 * partBytes, 3 * partBytes}; !slices.Equal(sentAt, want) {
			t.Errorf("writes of %d bytes: sent at %v, want %v", size, sentAt, want)
		}
	}
}

// The kernel reports a failed write once, so the sync at the end of the table would succeed.
func TestFailedPartFailsTheTable(t *testing.T) {
	w := &partWriter{file: new(bytes.Buffer), writeBack: func() error { return syscall.EIO }}
	for _, size := range []int{partBytes, 2 * partBytes} {
		if n, err := w.Write(make([]byte, size)); n != partBytes || !errors.Is(err, syscall.EIO) {
			t.Errorf("a write of %d bytes returned %d, %v", size, n, err)
		}
	}
}

// The null device takes writes and refuses to write them back, which shows when a table's file is asked to.
func TestTableFilesAreWrittenBackBeforeTheirEnd(t *testing.T) {
	null := must.In(t).Get(os.OpenFile(os.DevNull, os.O_RDWR, 0))
	defer null.Close()
	refusal := errors.Unwrap(disk.WriteBack(null))
	if refusal == nil {
		t.Skip("needs Linux's sync_file_range")
	}
	var written int
	_, err := writeAndOpen(null, func(w io.Writer) (err error) {
		written, err = w.Write(make([]byte, 3*partBytes))
		return err
	}, table.Options{})
	if written != partBytes || !errors.Is(err, refusal) {
		t.Errorf("%d bytes were written before the error %v, want %d before %v", written, err, partBytes, refusal)
	}
}
