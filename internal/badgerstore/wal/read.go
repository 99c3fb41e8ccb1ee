package wal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
)

// Open opens the log in dir, or begins one where there is none, and calls replay
// with every record in it, oldest first. A record is valid during the call only.
// All of them are on the device. Open fails with ErrDamaged, and with replay's error.
func Open(dir string, opts Options, replay func(at Position, record []byte) error) (_ *Log, err error) {
	if opts.SegmentBytes == 0 {
		opts.SegmentBytes = 16 << 20
	}
	opts.SegmentBytes = roundUp(opts.SegmentBytes)
	if opts.Spares == 0 {
		opts.Spares = 2
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	l := &Log{dir: dir, opts: opts}
	segments, err := l.list()
	if err != nil {
		return nil, err
	}
	if len(segments) == 0 {
		l.first = 1
		return l, l.begin(1, 0)
	}
	l.first = segments[0]
	for i, number := range segments {
		if err := l.replay(number, i == len(segments)-1, replay); err != nil {
			return nil, err
		}
	}
	return l, l.resume()
}

// list finds the files, and the segments that follow one another up to the newest.
// Those before a gap were released.
func (l *Log) list() (segments []uint64, err error) {
	for _, k := range []kind{used, free} {
		paths, err := disk.MatchFiles(l.dir, "*"+string(k))
		if err != nil {
			return nil, err
		}
		for _, path := range paths {
			var number uint64
			if _, err := fmt.Sscanf(filepath.Base(path), "%016x"+string(k), &number); err != nil {
				return nil, fmt.Errorf("%w: unexpected file %s", ErrDamaged, path)
			}
			if k == free {
				l.spares = append(l.spares, path)
				continue
			}
			segments = append(segments, number)
		}
	}
	slices.Sort(segments)
	for i := len(segments) - 1; i > 0; i-- {
		if segments[i-1]+1 != segments[i] {
			for _, number := range segments[:i] {
				if err := os.Remove(l.path(number, used)); err != nil {
					return nil, fmt.Errorf("wal: remove a released segment: %w", err)
				}
			}
			return segments[i:], nil
		}
	}
	return segments, nil
}

// replay reads a segment. The next one says where it must end; what comes after the
// newest one's end must not be a record.
func (l *Log) replay(number uint64, newest bool, fn func(at Position, record []byte) error) error {
	s, err := openSegment(l.dir, number)
	if err != nil {
		return err
	}
	defer s.close()
	// What a killed process wrote may be in caches, the kernel's or the device's.
	if err := errors.Join(disk.Sync(s.file), disk.Forget(s.file)); err != nil {
		return fmt.Errorf("wal: flush existing records: %w", err)
	}
	s.seek(blockBytes)
	for {
		at := s.at
		record, err := s.next()
		if errors.Is(err, errEnd) {
			break
		}
		if err == nil {
			err = fn(Position{number, at}, record)
		}
		if err != nil {
			return err
		}
	}
	if newest {
		l.next, l.salt = Position{number, s.at}, s.salt
		return s.nothingAfter()
	}
	after, err := openSegment(l.dir, number+1)
	if err != nil {
		return err
	}
	defer after.close()
	if after.endBefore != s.at {
		return fmt.Errorf("%w: %s ends at %d, and had records up to %d", ErrDamaged, s.file.Name(), s.at, after.endBefore)
	}
	return nil
}

// Read calls fn with the record at from and with those after it, until fn returns
// false or fails. The caller knows that so many records are there: a missing one
// is ErrDamaged. Where segments are released meanwhile, it may be that or fs.ErrNotExist.
func Read(dir string, from Position, fn func(record []byte) (more bool, err error)) error {
	for number := from.Segment; ; number++ {
		s, err := openSegment(dir, number)
		if err != nil {
			return err
		}
		if number > from.Segment {
			if s.endBefore != from.Offset {
				s.close()
				return fmt.Errorf("%w: a record of segment %d is missing at %d", ErrDamaged, number-1, from.Offset)
			}
			from.Offset = blockBytes
		}
		s.seek(from.Offset)
		for more := true; more && err == nil; {
			var record []byte
			if record, err = s.next(); err == nil {
				more, err = fn(record)
			}
			if err == nil && !more {
				return s.close()
			}
		}
		from.Offset = s.at
		s.close()
		if !errors.Is(err, errEnd) {
			return err
		}
	}
}

// header is the first block of a segment.
type header struct {
	salt, number uint64
	endBefore    int64 // of the segment before it
}

var magic = [8]byte{'k', 'v', 'o', 'r', 'u', 'm', 'W', '1'}

const headerBytes = 8 + 8 + 8 + 8 + 4

func (h header) encode() []byte {
	b := append(make([]byte, 0, headerBytes), magic[:]...)
	b = binary.LittleEndian.AppendUint64(b, h.salt)
	b = binary.LittleEndian.AppendUint64(b, h.number)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.endBefore))
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func decodeHeader(b []byte) (h header, ok bool) {
	if len(b) < headerBytes {
		return h, false
	}
	h.salt = binary.LittleEndian.Uint64(b[8:])
	h.number = binary.LittleEndian.Uint64(b[16:])
	h.endBefore = int64(binary.LittleEndian.Uint64(b[24:]))
	return h, bytes.Equal(h.encode(), b[:headerBytes])
}

// segment reads the records of one segment, one after the other.
type segment struct {
	header
	file   *os.File
	size   int64
	at     int64 // of the next record
	in     *bufio.Reader
	record []byte // the last one; its room is used again
}

func openSegment(dir string, number uint64) (*segment, error) {
	f, err := os.Open(path(dir, number, used))
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	s := &segment{file: f}
	first := make([]byte, headerBytes)
	info, err := f.Stat()
	if err == nil {
		s.size = info.Size()
		_, err = f.ReadAt(first, 0)
	}
	var ok bool
	if s.header, ok = decodeHeader(first); err == nil && !ok || errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: the header of %s", ErrDamaged, f.Name())
	}
	if err == nil && s.number != number {
		err = fmt.Errorf("wal: segment %d: %w", number, fs.ErrNotExist) // its file is another's now
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return s, nil
}

func (s *segment) close() error { return s.file.Close() }

func (s *segment) seek(at int64) {
	s.at = at
	s.in = bufio.NewReaderSize(io.NewSectionReader(s.file, at, s.size-at), 128<<10)
}

// errEnd: there is no whole record.
var errEnd = errors.New("wal: no record")

// next reads the record at s.at, which it moves behind it.
func (s *segment) next() ([]byte, error) {
	head, err := s.in.Peek(recordHead)
	if errors.Is(err, io.EOF) {
		return nil, errEnd
	}
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	length, sum := int64(binary.LittleEndian.Uint32(head[8:])), binary.LittleEndian.Uint32(head[12:])
	if binary.LittleEndian.Uint64(head) != s.salt || s.at+recordHead+length > s.size {
		return nil, errEnd
	}
	_, _ = s.in.Discard(recordHead) // was peeked at
	s.record = slices.Grow(s.record[:0], int(length))[:length]
	if _, err := io.ReadFull(s.in, s.record); err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	if checksum(s.record) != sum {
		return nil, errEnd
	}
	s.at += recordHead + length
	return s.record, nil
}

// nothingAfter fails if there is a record behind s.at: then the one there was on the
// device.
func (s *segment) nothingAfter() error {
	end := s.at
	salt := binary.LittleEndian.AppendUint64(nil, s.salt)
	buf := make([]byte, 256<<10)
	for from := end + 1; from < s.size; {
		n, err := s.file.ReadAt(buf, from)
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("wal: %w", err)
		}
		found := bytes.Index(buf[:n], salt)
		if found < 0 {
			from += int64(max(n-len(salt)+1, 1))
			continue
		}
		s.seek(from + int64(found))
		switch _, err := s.next(); {
		case err == nil:
			return fmt.Errorf("%w: %s at %d, before other records", ErrDamaged, s.file.Name(), end)
		case !errors.Is(err, errEnd):
			return err
		}
		from += int64(found) + 1
	}
	return nil
}
