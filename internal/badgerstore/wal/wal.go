// Package wal implements a log of records on disk. A record is on disk when
// Append returns, which costs exactly one write.
//
// # Files
//
// The log is divided into segments, DIR/NUMBER.wal, with consecutive numbers:
//
//	magic(8) salt(8) number(8) end of the segment before(8) CRC-32C(4), zeros up to 4096
//	records: salt(8) length(4) CRC-32C over length and record(4) record
//
// Numbers are little-endian. The salt is random. It distinguishes the records
// of a segment from the contents of a record, and from what the file held
// earlier.
//
// # Why it is fast
//
// If a file grows, or its blocks were reserved but never written, every flush
// makes the file system write its journal too. A segment is therefore filled
// with zeros a mebibyte ahead, and the files of obsolete segments,
// DIR/NUMBER.free, are reused for the next ones. Writes bypass the page cache
// (O_DIRECT, if the file system supports it) and include the flush (O_DSYNC).
//
// # Damage
//
// A record is written only after the previous one is on disk. If the log ends
// in an incomplete record, that record was being written when the process or
// the power failed. An incomplete record with something after it is damage, and
// Open fails.
package wal

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
)

// ErrDamaged is wrapped by errors about files that are not as they were written.
var ErrDamaged = errors.New("wal: corrupt")

// Options of a log; zero fields have defaults.
type Options struct {
	// SegmentBytes is how large a segment becomes, but for one that has only
	// one record. Default 16 MiB.
	SegmentBytes int64
	// Spares is how many unused files are kept to become segments. Default 2.
	Spares int
	// Grows, if not nil, is asked before a file takes more of the disk.
	Grows func() error
	// NotSynced leaves the flush out: a mistake that tests plant.
	NotSynced bool
}

const (
	blockBytes  = 4096 // writes begin and end at multiples of it
	growBytes   = 1 << 20
	recordHead  = 8 + 4 + 4
	recordLimit = 1 << 30
)

// Position is where a record begins.
type Position struct {
	Segment uint64
	Offset  int64
}

// Log is open for Append and Release, of which one may run at a time. Read does
// not need it.
type Log struct {
	dir    string
	opts   Options
	first  uint64   // number of the oldest segment
	spares []string // paths

	file *os.File // the newest segment
	salt uint64
	next Position // of the next record
	size int64    // of the file
	// buf begins with what the block of next holds already. It is aligned, as
	// O_DIRECT demands.
	buf []byte
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Append returns when the record is on the device. After an error it is unknown
// whether it is there, and nothing may be appended before the log is opened again.
func (l *Log) Append(record []byte) (Position, error) {
	if len(record) > recordLimit {
		return Position{}, fmt.Errorf("wal: a record of %d bytes, more than %d", len(record), recordLimit)
	}
	size := int64(recordHead + len(record))
	if l.next.Offset > blockBytes && l.next.Offset+size > l.opts.SegmentBytes {
		if err := l.begin(l.next.Segment+1, l.next.Offset); err != nil {
			return Position{}, err
		}
	}
	at := l.next
	start := at.Offset / blockBytes * blockBytes
	end := roundUp(at.Offset + size)
	if end > l.size {
		if err := l.grows(); err != nil {
			return Position{}, err
		}
		end = max(end, min(l.size+growBytes, l.opts.SegmentBytes))
	}
	l.grow(int(end - start))
	used := l.buf[:at.Offset-start]
	b := binary.LittleEndian.AppendUint64(used, l.salt)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(record)))
	b = binary.LittleEndian.AppendUint32(b, checksum(record))
	b = append(b, record...)
	clear(b[len(b) : end-start])
	if _, err := l.file.WriteAt(b[:end-start], start); err != nil {
		return Position{}, fmt.Errorf("wal: %w", err)
	}
	l.size = max(l.size, end)
	l.next.Offset += size
	l.keep(b, start)
	return at, nil
}

func (l *Log) grows() error {
	if l.opts.Grows == nil {
		return nil
	}
	return l.opts.Grows()
}

// keep has buf begin with the block of next, which is in b, the file's from start on.
func (l *Log) keep(b []byte, start int64) {
	block := l.next.Offset / blockBytes * blockBytes
	n := copy(l.buf[:blockBytes], b[block-start:])
	clear(l.buf[n:blockBytes])
	if len(l.buf) > 2*growBytes { // more than a record with the zeros ahead of it takes
		l.buf = aligned(blockBytes, l.buf)
	}
}

// grow makes room in buf and keeps its first block.
func (l *Log) grow(size int) {
	if size > len(l.buf) {
		l.buf = aligned(size, l.buf[:min(blockBytes, len(l.buf))])
	}
}

// aligned is a buffer at a multiple of blockBytes that begins as from. Inlined, it could
// be on the stack, which moves when it grows.
//
//go:noinline
func aligned(size int, from []byte) []byte {
	b := make([]byte, size+blockBytes)
	skip := blockBytes - int(uintptr(unsafe.Pointer(unsafe.SliceData(b)))%blockBytes)
	b = b[skip : skip+size : skip+size]
	copy(b, from)
	return b
}

func roundUp(n int64) int64 { return (n + blockBytes - 1) / blockBytes * blockBytes }

func checksum(record []byte) uint32 {
	var length [4]byte
	binary.LittleEndian.PutUint32(length[:], uint32(len(record)))
	return crc32.Update(crc32.Checksum(length[:], castagnoli), castagnoli, record)
}

// begin starts a segment. Its name is there once its first block is on the
// device: a segment is whole, or it is not there.
func (l *Log) begin(number uint64, endBefore int64) error {
	path := l.path(number, free)
	if n := len(l.spares); n > 0 {
		path, l.spares = l.spares[n-1], l.spares[:n-1]
	} else if err := l.grows(); err != nil {
		return err
	}
	f, err := l.open(path, os.O_CREATE)
	if err != nil {
		return err
	}
	var salt [8]byte
	rand.Read(salt[:])
	h := header{salt: binary.LittleEndian.Uint64(salt[:]), number: number, endBefore: endBefore}
	_, err = f.WriteAt(aligned(blockBytes, h.encode()), 0)
	err = errors.Join(err, f.Close())
	if err == nil {
		err = errors.Join(os.Rename(path, l.path(number, used)), l.syncDir())
	}
	if err != nil {
		return fmt.Errorf("wal: create a segment: %w", err)
	}
	if l.file != nil {
		l.file.Close()
	}
	l.salt, l.next = h.salt, Position{number, blockBytes}
	return l.resume()
}

// resume opens the segment of next for more records.
func (l *Log) resume() (err error) {
	if l.file, err = l.open(l.path(l.next.Segment, used), 0); err != nil {
		return err
	}
	l.grow(blockBytes)
	info, err := l.file.Stat()
	if err == nil {
		l.size = info.Size() / blockBytes * blockBytes
		_, err = l.file.ReadAt(l.buf[:blockBytes], l.next.Offset/blockBytes*blockBytes)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return errors.Join(fmt.Errorf("wal: %w", err), l.file.Close())
	}
	return nil
}

// open opens a file whose writes are on the device when they return.
func (l *Log) open(path string, flags int) (*os.File, error) {
	flags |= os.O_RDWR
	if !l.opts.NotSynced {
		flags |= unix.O_DSYNC
	}
	f, err := os.OpenFile(path, flags|disk.Direct, 0o600)
	if err == nil {
		// Some file systems take the flag and refuse the writes.
		first := aligned(blockBytes, nil)
		if _, err = f.ReadAt(first, 0); err == nil || errors.Is(err, io.EOF) {
			_, err = f.WriteAt(first, 0)
		}
		if err != nil {
			f.Close()
		}
	}
	if errors.Is(err, unix.EINVAL) {
		f, err = os.OpenFile(path, flags, 0o600)
	}
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	return f, nil
}

// Release gives up the segments before the one with the record at to.
func (l *Log) Release(to Position) error {
	if l.first == to.Segment {
		return nil
	}
	for ; l.first < to.Segment; l.first++ {
		path := l.path(l.first, used)
		info, err := os.Stat(path)
		if err == nil && len(l.spares) < l.opts.Spares && info.Size() <= l.opts.SegmentBytes {
			spare := l.path(l.first, free)
			err = os.Rename(path, spare)
			l.spares = append(l.spares, spare)
		} else if err == nil {
			err = os.Remove(path)
		}
		if err != nil {
			return fmt.Errorf("wal: release a segment: %w", err)
		}
	}
	// A file must not be found under its old name once it is another segment.
	return l.syncDir()
}

// RemoveSpares frees the disk space that the log in dir, which nobody has open, keeps
// for further segments.
func RemoveSpares(dir string) error {
	spares, err := disk.MatchFiles(dir, "*"+string(free))
	for _, path := range spares {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// End is where the next record will begin, or a segment later.
func (l *Log) End() Position { return l.next }

// Close closes the files. Nothing has to be written for it.
func (l *Log) Close() error { return l.file.Close() }

// kind is how a file's name ends.
type kind string

const (
	used kind = ".wal"
	free kind = ".free"
)

func (l *Log) path(number uint64, k kind) string { return path(l.dir, number, k) }

func path(dir string, number uint64, k kind) string {
	return filepath.Join(dir, fmt.Sprintf("%016x%s", number, k))
}

func (l *Log) syncDir() error {
	f, err := os.Open(l.dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
