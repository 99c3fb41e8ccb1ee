package segments

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
)

const (
	// segmentBytes is the size at which a segment is written before its time. A page is never
	// split, so the largest revision adds to that.
	segmentBytes = 8 << 20
	// idleEvery is how often a segment is written whose pages only say that nothing has changed.
	idleEvery = time.Minute
	// checkEvery is how often the writer looks whether its base can still be read. Lifecycle rules and
	// recursive deletions affect that first.
	checkEvery = 5 * time.Minute
	// retryEvery is the pause after a failed upload, which the store's client has already retried.
	retryEvery = time.Second
	// closeTimeout bounds the upload of the last segment.
	closeTimeout = 15 * time.Second
)

// Options configure a Writer.
type Options struct {
	Recipients encryption.Recipients
	Every      time.Duration // the interval between segments while there are changes
	Log        *slog.Logger
	Waiting    func() // called every second while another writer's lease runs out; may be nil
}

// Writer continues a backup. Its methods block while the store fails with objstore.ErrRemote,
// until the context of OpenWriter ends.
type Writer struct {
	Options
	ctx   context.Context
	store objstore.Store
	lock  objstore.Lock

	next      int64   // the number of the next segment
	sealed    *header // of the newest segment; nil if there is none
	saved     *header // of the newest one in the store
	unsent    []byte  // the payload of sealed, while that is not saved
	sealedAt  time.Time
	base      Moment           // of the current chain
	needsBase bool             // the chain must not be continued
	last      *kvpb.BackupPage // where the backup ends, including open
	open      *openSegment     // nil without pages
	failure   error            // of the last upload
	checkedAt time.Time
	baseLost  bool // an object of the current chain was deleted or archived

	leasing       bool                  // new segments have a lease
	lease         atomic.Pointer[lease] // the newest one in the store
	stopExtending func()

	pruneAgain   bool
	removing     sync.WaitGroup // the deletion of pruned segments
	stopRemoving func()
}

// openSegment collects pages.
type openSegment struct {
	*backup.Writer
	encrypter io.WriteCloser
	stored    bytes.Buffer
	changes   bool // it has more than the passing of time
}

// OpenWriter locks a store, and finds where its backup ends.
func OpenWriter(ctx context.Context, store objstore.Store, o Options) (*Writer, error) {
	lock, err := store.Lock(ctx)
	if err != nil {
		return nil, err
	}
	w := &Writer{Options: o, ctx: ctx, store: store, lock: lock, next: 1, checkedAt: time.Now(), pruneAgain: true, stopRemoving: func() {}, stopExtending: func() {}}
	w.leasing = !lock.Exclusive()
	if err := w.resume(); err != nil {
		lock.Release()
		return nil, err
	}
	if w.leasing {
		w.keepLease()
	}
	return w, nil
}

// listOwn returns the catalog of a store that must contain nothing but this format.
func listOwn(ctx context.Context, store objstore.Store) (*Catalog, error) {
	objects, err := store.List(ctx)
	if err != nil {
		return nil, err
	}
	c := NewCatalog(store, objects)
	if len(c.sizes) > 0 || len(c.leases) > 0 {
		return c, nil
	}
	for _, o := range objects {
		if o.Name != "lost+found" && o.Name[0] != '.' {
			return nil, fmt.Errorf("%s contains %q: a backup in segments needs a new, empty directory or prefix", store.Path(""), o.Name)
		}
	}
	return c, nil
}

// resume finds the end of the backup. It reads the newest chain, and older ones only if none of
// that chain's headers can be read.
func (w *Writer) resume() error {
	c, err := w.awaitLease()
	if err != nil || c.Empty() {
		return err
	}
	_, err = c.newestWith(w.ctx, func(chain *Chain) bool {
		w.sealed = cmp.Or(chain.newest, chain.last)
		return w.sealed != nil
	})
	if err != nil {
		return err
	}
	chain, recipients := c.Chains[len(c.Chains)-1], w.Recipients.Fingerprint()
	w.needsBase = !chain.continuesWith(recipients)
	w.base, _ = chain.Range()
	switch {
	case w.sealed == nil:
		return fmt.Errorf("%w; use a new directory or prefix", chain.Damage)
	case w.sealed.Recipients != "" && recipients == "":
		return fmt.Errorf("%s is encrypted: specify --encrypt-to, or use a new directory or prefix", w.store.Path(""))
	case w.sealed.Recipients != recipients:
		w.Log.Info("the recipients have changed: starting a new base")
	case w.needsBase:
		w.Log.Warn("the newest chain cannot be restored: starting a new base", "error", chain.Damage)
	}
	w.next, w.saved, w.last = chain.end+1, w.sealed, w.sealed.end()
	return nil
}

// continuesWith reports whether segments for these recipients may be added to a chain.
func (c *Chain) continuesWith(recipients string) bool {
	return c.Damage == nil && c.newest.Recipients == recipients
}

// Last is the revision, time, term and cluster with which the backup ends; nil: it has no base.
func (w *Writer) Last() *kvpb.BackupPage { return w.last }

// Saved is Last for what is in the store.
func (w *Writer) Saved() *kvpb.BackupPage { return w.saved.end() }

// Failure is the error of the last upload of a segment, if that failed, or says that the context
// ended during an upload.
func (w *Writer) Failure() error { return w.failure }

// uploading is called before work that may wait for the store, and its result afterwards.
func (w *Writer) uploading(ctx context.Context) (done func()) {
	live := ctx.Err() == nil
	return func() {
		if live && ctx.Err() != nil && w.failure == nil {
			w.failure = fmt.Errorf("%s: %w: an upload has not finished", w.store.Path(""), objstore.ErrRemote)
		}
	}
}

// NeedsBase reports whether further pages are useless without a new base: the newest chain is damaged,
// or is encrypted to other recipients. That can change with every Sync.
func (w *Writer) NeedsBase() bool { return w.needsBase || w.baseLost }

// BaseDue reports whether the backup extends at least every, and a revision, beyond its newest base.
func (w *Writer) BaseDue(every time.Duration) bool {
	return w.last.Revision > w.base.Revision && time.UnixMilli(w.last.TimeMillis).Sub(w.base.Time) >= every
}

// Append adds a page to the next segment.
func (w *Writer) Append(p *kvpb.BackupPage) (err error) {
	if w.sealed == nil || w.needsBase {
		return errors.New("segments: a page before a base")
	}
	if w.open == nil {
		s := &openSegment{}
		if s.encrypter, err = w.Recipients.Encrypt(&s.stored); err != nil {
			return err
		}
		if s.Writer, err = backup.NewWriter(s.encrypter); err != nil {
			return err
		}
		w.open = s
	}
	if err := w.open.Add(p); err != nil {
		return err
	}
	w.open.changes = w.open.changes || p.Revision != w.last.Revision || p.NextEntry != w.last.NextEntry || p.Auth != nil || len(p.Leases) > 0
	var end header
	end.setEnd(p)
	w.last = end.end()
	if w.open.stored.Len() >= segmentBytes {
		return w.Flush()
	}
	return nil
}

// Sync writes a segment if one is due. Call it at least once a second.
func (w *Writer) Sync() error {
	if w.open == nil || time.Since(w.sealedAt) < w.interval() {
		return nil
	}
	err := w.Flush()
	if err == nil && time.Since(w.checkedAt) >= checkEvery {
		w.checkBase()
	}
	return err
}

// checkBase sets baseLost. Other failures say nothing about the base, and a new base would not
// restore a missing permission.
func (w *Writer) checkBase() {
	w.checkedAt = time.Now()
	err := tryOpen(w.ctx, w.store, w.sealed.Base)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, objstore.ErrUnreadable) && !errors.Is(err, fs.ErrPermission) {
		w.baseLost = true
		w.Log.Error("the base of the backup was deleted or archived: starting a new one; check the lifecycle rules of the bucket", "error", err)
	}
}

func (w *Writer) interval() time.Duration {
	if w.open.changes {
		return w.Every - min(w.Every/10, 100*time.Millisecond) // so that jitter does not skip a call
	}
	return max(w.Every, idleEvery)
}

// Flush saves all pages now.
func (w *Writer) Flush() error { return w.flush(w.ctx) }

func (w *Writer) flush(ctx context.Context) error {
	if err := w.send(ctx); err != nil || w.open == nil {
		return err
	}
	if err := errors.Join(w.open.Close(), w.open.encrypter.Close()); err != nil {
		return err
	}
	payload := w.open.stored.Bytes()
	h := &header{Base: w.sealed.Base, Previous: checksum(w.sealed.line), Bytes: int64(len(payload)), SHA256: checksum(payload)}
	w.open = nil
	return w.seal(ctx, h, payload)
}

// seal makes a header the next segment's, and saves that.
func (w *Writer) seal(ctx context.Context, h *header, payload []byte) error {
	h.Number, h.Recipients = w.next, w.Recipients.Fingerprint()
	h.setEnd(w.last)
	if w.leasing {
		h.LeaseEndMillis = w.leaseEnd()
	}
	if err := h.encode(); err != nil {
		return err
	}
	w.next, w.sealed, w.unsent, w.sealedAt = w.next+1, h, payload, time.Now()
	return w.send(ctx)
}

// send saves the sealed segment. Every attempt sends the same bytes, so it is harmless if one that
// seemed to fail takes effect later.
func (w *Writer) send(ctx context.Context) error {
	defer w.uploading(ctx)()
	for w.saved != w.sealed {
		err := w.checkPredecessor(ctx)
		if err == nil {
			err = objstore.Put(ctx, w.store, segmentName(w.sealed.Number), w.sealed.line, w.unsent)
		}
		if errors.Is(err, fs.ErrExist) {
			err = w.checkOwn(ctx)
		}
		if err == nil {
			w.saved, w.unsent, w.failure = w.sealed, nil, nil
			w.lease.Store(&lease{w.saved.Number + 1, w.saved.LeaseEndMillis})
			break
		} else if !errors.Is(err, objstore.ErrRemote) {
			return err
		}
		w.failure = err
		w.Log.Warn("retrying the upload of a segment", "error", err, "savedRevision", w.saved.end().GetRevision())
		if !wait.Sleep(ctx, retryEvery) {
			return ctx.Err()
		}
	}
	return nil
}

// checkOwn succeeds if the existing object with the sealed segment's name is that segment.
func (w *Writer) checkOwn(ctx context.Context) error {
	h, err := (&Catalog{store: w.store}).header(ctx, w.sealed.Number)
	if err == nil && !bytes.Equal(h.line, w.sealed.line) {
		return w.errOtherWriter(h.Number)
	}
	return err
}

// Close saves the remaining pages, even if the context has ended, and releases the lock.
func (w *Writer) Close() error {
	defer w.lock.Release()
	w.stopExtending()
	w.stopRemoving() // the next writer continues that
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx), closeTimeout)
	defer cancel()
	err := w.flush(ctx)
	if err != nil && ctx.Err() != nil {
		err = cmp.Or(w.failure, err)
	}
	if err != nil {
		return fmt.Errorf("the changes after revision %d were not saved: %w", w.Saved().GetRevision(), err)
	}
	w.releaseLease(ctx)
	return nil
}
