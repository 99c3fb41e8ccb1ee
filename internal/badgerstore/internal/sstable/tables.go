package sstable

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
)

// ListedTables returns the numbers of the tables that the manifest in dir lists. The directory may also contain incomplete tables
// that a crash has left behind, which Badger removes.
func ListedTables(dir string, opts badger.Options) (tables []uint64, err error) {
	path := filepath.Join(dir, badger.ManifestFilename)
	f, err := os.Open(path)
	if err != nil && datadir.Absent(path) {
		// Without a manifest, Badger would treat the directory as new, and delete the tables.
		left, err := disk.MatchFiles(dir, "*.sst")
		if len(left) > 0 {
			return nil, datadir.Corruptf(dir, "the file %s is missing, but tables exist", badger.ManifestFilename)
		}
		return nil, err
	}
	if err != nil {
		return nil, datadir.Unreadable(dir, err)
	}
	defer f.Close()
	manifest, _, err := badger.ReplayManifestFile(f, opts.ExternalMagicVersion, opts)
	if err != nil {
		return nil, datadir.Unreadable(dir, err)
	}
	return slices.Collect(maps.Keys(manifest.Tables)), nil
}

// RemoveUnlisted removes the tables that the manifest does not list, as Badger does when it opens the database.
func RemoveUnlisted(dir string, opts badger.Options) error {
	listed, err := ListedTables(dir, opts)
	if err != nil {
		return err
	}
	paths, err := disk.MatchFiles(dir, "*.sst")
	for _, path := range paths {
		if number, ok := table.ParseFileID(path); ok && !slices.Contains(listed, number) {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

// CheckTables verifies the checksums of tables in dir. If whole is set, it reads each table completely, from the device.
// Otherwise it verifies only the parts that Badger reads when it opens a table.
func CheckTables(dir string, tables []uint64, whole bool, pace func(bytes int) error) error {
	for _, number := range tables {
		var paced error // the error with which pace has stopped the check
		err := checkTable(table.NewFilename(number, dir), whole, func(bytes int) error {
			if pace != nil {
				paced = pace(bytes)
			}
			return paced
		})
		switch {
		case paced != nil:
			return paced
		case errors.Is(err, fs.ErrNotExist):
			return datadir.Missing(table.NewFilename(number, dir), "table "+table.IDToFilename(number), err)
		case err != nil:
			return datadir.Unreadable(dir, fmt.Errorf("table %s: %w", table.IDToFilename(number), err))
		}
	}
	return nil
}

// checkTable verifies the index and the last block of a table, or the whole table if whole is set. The layout of a file is:
//
//	blocks, [summary], index, index length(4), checksum, checksum length(4)
//
// The index has the offset and length of each block. The layout of a block is:
//
//	entries, offsets, their number(4), checksum, checksum length(4)
func checkTable(path string, whole bool, pace func(bytes int) error) (err error) {
	defer func() {
		if r := recover(); r != nil { // a malformed index or checksum
			err = fmt.Errorf("%s", datadir.FirstLine(r))
		}
	}()
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if whole {
		// Verify the bytes on the device, not the copy in the page cache.
		_ = disk.Forget(f) // only a hint to the kernel
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	file := section{f, info.Size()}
	sum, err := file.takeLast()
	if err != nil {
		return err
	}
	index, err := file.takeLast()
	if err != nil {
		return err
	}
	if err := verifySum(index, sum); err != nil {
		return err
	}
	blocks := fb.GetRootAsTableIndex(index, 0)
	if blocks.OffsetsLength() == 0 {
		return fmt.Errorf("no blocks")
	}
	var place fb.BlockOffset
	var buf []byte
	first := blocks.OffsetsLength() - 1
	if whole {
		first = 0
	}
	for i := first; i < blocks.OffsetsLength(); i++ {
		if !blocks.Offsets(&place, i) {
			return fmt.Errorf("block %d has no offset", i)
		}
		if buf, err = checkBlock(file, int64(place.Offset()), int64(place.Len()), buf); err != nil {
			return fmt.Errorf("block %d: %w", i, err)
		}
		if err := pace(int(place.Len())); err != nil {
			return err
		}
	}
	if from := blocksEnd(blocks); whole && from < file.size {
		if _, err := checkBlock(file, from, file.size-from, buf); err != nil {
			return fmt.Errorf("summary: %w", err)
		}
		return pace(int(file.size - from))
	}
	return nil
}

// checkBlock reads a block into buf, which it returns for the next one.
func checkBlock(file section, offset, length int64, buf []byte) ([]byte, error) {
	if offset+length > file.size {
		return buf, fmt.Errorf("extends past the end of the file")
	}
	buf = slices.Grow(buf[:0], int(length))[:length]
	if _, err := file.f.ReadAt(buf, offset); err != nil {
		return buf, err
	}
	_, err := verifyBlock(buf)
	return buf, err
}

// verifyBlock verifies the checksum of a block or a summary, and returns the data without the checksum.
func verifyBlock(b []byte) ([]byte, error) {
	if end := len(b) - 4; end < 0 || int64(binary.BigEndian.Uint32(b[end:])) > int64(end) {
		return nil, errors.New("a checksum longer than its block")
	}
	sum, data := cutLast(b)
	return data, verifySum(data, sum)
}

// section is the start of a file, up to size. takeLast shortens it.
type section struct {
	f    *os.File
	size int64
}

// takeLast removes the section's last part, which is followed by its 4-byte length, and returns that part.
func (s *section) takeLast() ([]byte, error) {
	var raw [4]byte
	if s.size < int64(len(raw)) {
		return nil, fmt.Errorf("truncated")
	}
	if _, err := s.f.ReadAt(raw[:], s.size-4); err != nil {
		return nil, err
	}
	s.size -= 4
	length := int64(binary.BigEndian.Uint32(raw[:]))
	if length > s.size {
		return nil, fmt.Errorf("a section of %d bytes exceeds the remaining %d", length, s.size)
	}
	s.size -= length
	b := make([]byte, length)
	_, err := s.f.ReadAt(b, s.size)
	return b, err
}

func verifySum(data, sum []byte) error {
	var want pb.Checksum
	if err := proto.Unmarshal(sum, &want); err != nil {
		return err
	}
	return y.VerifyChecksum(data, &want)
}
