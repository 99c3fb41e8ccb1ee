package sstable

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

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
