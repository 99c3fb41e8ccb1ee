package segments

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Base is a full backup that begins a new chain of segments. It becomes part of the backup only once the chain's first segment
// names it.
//
// Backup pages are written to the field pages, and pass through encrypter and buffer into both upload and stored. So stored has
// the size and the hash of the uploaded object. The first page says at which revision the chain begins.
type Base struct {
	// w is the Writer that waits for this base. It is nil for a base that another goroutine uploads in the background, because
	// that goroutine must not touch the Writer.
	w         *Writer
	name      string
	upload    objstore.Upload
	stored    digest
	buffer    *bufio.Writer
	encrypter io.WriteCloser
	pages     *backup.Writer
	first     *kvpb.BackupPage
}

// digest counts and hashes bytes.
type digest struct {
	hash.Hash
	bytes int64
}

func (d *digest) Write(p []byte) (int, error) {
	d.bytes += int64(len(p))
	return d.Hash.Write(p)
}

// NewBase saves all appended pages, and begins a base (a full backup). Do not call Append until the base is finished or
// abandoned.
func (w *Writer) NewBase() (*Base, error) {
	if err := w.Flush(); err != nil {
		return nil, err
	}
	b, err := w.createBase(w.ctx, w.next)
	if err == nil {
		b.w = w
	}
	return b, err
}

// createBase begins the upload of a base. number is the number that the first segment of the base's chain will have.
func (w *Writer) createBase(ctx context.Context, number int64) (b *Base, err error) {
	defer w.uploading(w.ctx)()
	w.abortUploads()
	b = &Base{name: newBaseName(number), stored: digest{Hash: sha256.New()}}
	if b.upload, err = w.store.Create(ctx, b.name); err != nil {
		return nil, err
	}
	b.buffer = bufio.NewWriter(io.MultiWriter(b.upload, &b.stored))
	if b.encrypter, err = w.Recipients.Encrypt(b.buffer); err == nil {
		b.pages, err = backup.NewWriter(b.encrypter)
	}
	if err != nil {
		b.Abandon()
		return nil, err
	}
	return b, nil
}

// AddEncoded writes a page that is encoded in protobuf.
func (b *Base) AddEncoded(page []byte) error {
	if b.first == nil {
		b.first = &kvpb.BackupPage{}
		if err := proto.Unmarshal(page, b.first); err != nil {
			return err
		}
	}
	if b.w != nil {
		defer b.w.uploading(b.w.ctx)()
	}
	return b.pages.AddEncoded(page)
}

// Finish completes the upload of the base. Unless the base came from NewBackgroundBase, it also saves the first segment of the
// base's chain.
func (b *Base) Finish() error {
	if b.first == nil {
		return errors.New("segments: a base without pages")
	}
	if b.w != nil {
		defer b.w.uploading(b.w.ctx)()
	}
	if err := errors.Join(b.pages.Close(), b.encrypter.Close(), b.buffer.Flush()); err != nil {
		return err
	}
	if err := b.upload.Commit(); err != nil || b.w == nil {
		return err
	}
	return b.w.beginChain(b)
}

// beginChain starts a new chain for a base that has been uploaded, by saving the header-only segment that names the base.
func (w *Writer) beginChain(b *Base) error {
	w.overlap.earlierEnd = nil
	if !w.NeedsBase() {
		w.overlap.earlierEnd = w.saved
	}
	h := &header{Base: b.name, Bytes: b.stored.bytes, SHA256: fmt.Sprintf("%x", b.stored.Sum(nil))}
	h.setEnd(b.first)
	w.last, w.base = h.end(), Moment{h.Revision, time.UnixMilli(h.TimeMillis)}
	w.needsBase, w.baseLost, w.pruneAgain = false, false, true
	return w.seal(w.ctx, h, nil)
}

// Abandon removes the upload unless it is finished. Always call it last.
func (b *Base) Abandon() { b.upload.Abandon() }
