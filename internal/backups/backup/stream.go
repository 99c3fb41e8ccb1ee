package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var (
	// ErrDamaged means that the bytes differ from those that were written.
	ErrDamaged = errors.New("the backup is corrupt")
	// ErrCut means that the file ends before the backup does.
	ErrCut = errors.New("the backup is incomplete: it is truncated, or is still being written")
	// ErrForeign means that the file is not a backup.
	ErrForeign = errors.New("not a Kvorum backup")
	// ErrNewer means that the file has a newer format than this program can read.
	ErrNewer = errors.New("the backup was written by a newer version: use that version to read it")
)

const (
	magic = "KVORUMBK"
	// version is the newest file format. Format 2 has the same frames as format 1, but its pages are from cluster version 3. A
	// program that knows only format 1 would silently drop parts of those pages.
	version = 2

	// sealed is the start of a trailer: a frame length of 0, which no page has, and a marker.
	sealed       = "\x00\x00\x00\x00COMPLETE"
	trailerBytes = len(sealed) + sha256.Size

	// maxFrameBytes bounds the size of a frame. A larger page is split into several frames, and the bit frameContinues is set in
	// the length of all but the last.
	maxFrameBytes  = 64 << 20
	frameContinues = 1 << 31
	// maxPageBytes bounds the size of a page. It is about four times the size of the events of the largest revision.
	maxPageBytes = 1<<31 - 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Writer writes one file's bytes.
type Writer struct {
	w     io.Writer
	sum   hash.Hash
	buf   []byte
	begun bool // the header is written
}

// NewWriter begins a file. The first page decides its format.
func NewWriter(w io.Writer) (*Writer, error) {
	sum := sha256.New()
	return &Writer{w: io.MultiWriter(w, sum), sum: sum}, nil
}

// fieldNextEntry is the field of kvpb.BackupPage that all pages from cluster version 3 have.
const fieldNextEntry = 30

// begin writes the header before the first page, with the oldest format that can hold it.
func (b *Writer) begin(page []byte) error {
	if b.begun {
		return nil
	}
	b.begun = true
	format := uint32(1)
	for len(page) > 0 {
		field, _, n := protowire.ConsumeField(page)
		if n < 0 {
			break // malformed; the Reader of the file reports that
		} else if field == fieldNextEntry {
			format = version
		}
		page = page[n:]
	}
	_, err := b.w.Write(binary.BigEndian.AppendUint32([]byte(magic), format))
	return err
}

// Add writes a page.
func (b *Writer) Add(p *kvpb.BackupPage) error {
	var err error
	if b.buf, err = (proto.MarshalOptions{}).MarshalAppend(b.buf[:0], p); err != nil {
		return err
	}
	page := b.buf
	if len(page) > maxFrameBytes {
		b.buf = nil // do not keep a buffer this large for reuse
	}
	return b.AddEncoded(page)
}

// AddEncoded writes a page that is already encoded in protobuf.
func (b *Writer) AddEncoded(page []byte) error {
	if len(page) == 0 || len(page) > maxPageBytes {
		return fmt.Errorf("backup: invalid page size of %d bytes: must be 1 to %d", len(page), maxPageBytes)
	}
	if err := b.begin(page); err != nil {
		return err
	}
	for ; len(page) > maxFrameBytes; page = page[maxFrameBytes:] {
		if err := b.frame(page[:maxFrameBytes], frameContinues); err != nil {
			return err
		}
	}
	return b.frame(page, 0)
}

func (b *Writer) frame(data []byte, flags uint32) error {
	head := binary.BigEndian.AppendUint32(make([]byte, 0, 8), uint32(len(data))|flags)
	if _, err := b.w.Write(binary.BigEndian.AppendUint32(head, frameSum(head, data))); err != nil {
		return err
	}
	_, err := b.w.Write(data)
	return err
}

func frameSum(length, page []byte) uint32 {
	return crc32.Update(crc32.Checksum(length, castagnoli), castagnoli, page)
}

// Close writes the trailer: without it, the bytes are not a backup. More pages may
// follow, and another trailer.
func (b *Writer) Close() error {
	if err := b.begin(nil); err != nil {
		return err
	}
	if _, err := b.w.Write([]byte(sealed)); err != nil {
		return err
	}
	_, err := b.w.Write(b.sum.Sum(nil))
	return err
}

// Reader reads what a Writer wrote, and verifies it.
type Reader struct {
	r    *bufio.Reader
	sum  hash.Hash
	read int64 // bytes
	// whole is the offset of the end of the last trailer. The bytes up to there are a complete backup.
	whole int64
	page  []byte // the last page that was read, encoded
}

// NewReader reads the header.
func NewReader(r io.Reader) (*Reader, error) {
	b := &Reader{r: bufio.NewReaderSize(r, 64<<10), sum: sha256.New()}
	head, err := b.take(make([]byte, len(magic)+4))
	switch {
	case !bytes.HasPrefix(head, []byte(magic)[:min(len(head), len(magic))]):
		return nil, ErrForeign
	case err != nil:
		return nil, err
	case binary.BigEndian.Uint32(head[len(magic):]) > version:
		return nil, ErrNewer
	}
	return b, nil
}

// take fills p and adds it to the checksum. It returns the bytes that were read, and ErrCut if those are too few.
func (b *Reader) take(p []byte) ([]byte, error) {
	n, err := io.ReadFull(b.r, p)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrCut
	}
	b.sum.Write(p[:n])
	b.read += int64(n)
	return p[:n], err
}

// Next returns the next page, or io.EOF at the end of a complete backup. The pages before an error are intact, but they are not
// the whole backup.
func (b *Reader) Next() (*kvpb.BackupPage, error) {
	frame, err := b.next()
	if err != nil {
		return nil, err
	}
	p := &kvpb.BackupPage{}
	if proto.Unmarshal(frame, p) != nil {
		return nil, ErrDamaged
	}
	return p, nil
}

// next returns the next page, encoded in protobuf. The result is valid until the next call.
func (b *Reader) next() ([]byte, error) {
	for b.page = b.page[:0]; ; {
		length, err := b.take(make([]byte, 4))
		if err != nil {
			return nil, err
		}
		word, have := binary.BigEndian.Uint32(length), len(b.page)
		n := int(word &^ frameContinues)
		switch {
		case word == 0 && have == 0:
			if err := b.end(); err != nil {
				return nil, err
			}
			continue
		case n == 0, n > maxFrameBytes, n > maxPageBytes-have:
			return nil, ErrDamaged
		}
		sum, err := b.take(make([]byte, 4))
		if err != nil {
			return nil, err
		}
		b.page = slices.Grow(b.page, n)[:have+n]
		if _, err := b.take(b.page[have:]); err != nil {
			return nil, err
		}
		if binary.BigEndian.Uint32(sum) != frameSum(length, b.page[have:]) {
			return nil, ErrDamaged
		}
		if word&frameContinues == 0 {
			return b.page, nil
		}
	}
}

// end verifies a trailer whose first four bytes have been read. It returns nil if more pages follow, and io.EOF if none do.
func (b *Reader) end() error {
	word, err := b.take(make([]byte, len(sealed)-4))
	if err != nil {
		return err
	}
	want := b.sum.Sum(nil)
	got, err := b.take(make([]byte, sha256.Size))
	if err != nil {
		return err
	}
	if string(word) != sealed[4:] || !bytes.Equal(got, want) {
		return ErrDamaged
	}
	b.whole = b.read
	_, err = b.r.Peek(1)
	return err
}
