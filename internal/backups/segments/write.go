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

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// segmentBytes is the size at which a segment is written even if it is not due yet. A page is never split, so a segment can
	// exceed this size by its largest revision.
	segmentBytes = 8 << 20
	// idleEvery is the interval between segments while the appended pages only say that nothing has changed.
	idleEvery = time.Minute
	// checkEvery is how often the writer checks that its chain's base can still be read. A bucket's lifecycle rules and recursive
	// deletions affect the base first, because it is the chain's oldest object.
	checkEvery = 5 * time.Minute
	// retryEvery is the pause after a failed upload, which the store's client has already retried.
	retryEvery = time.Second
	// closeTimeout bounds the upload of the last segments.
	closeTimeout = 15 * time.Second
)

// Options configure a Writer.
type Options struct {
	Recipients encryption.Recipients
	Every      time.Duration // the interval between segments while there are changes
	Log        *slog.Logger
	// Progress may be nil. It is called from any goroutine while an upload advances, or while the writer waits for another
	// writer's lease.
	Progress func()
}

// Writer continues a backup. It is not safe for concurrent use. Its methods block while the store fails
// with objstore.ErrRemote, until the context of OpenWriter ends.
//
// A page passes through three states:
//
//   - open: Append has added it to the segment that is being collected in memory.
//   - sealed: that segment has got its number and header, and its bytes never change again.
//   - saved: the store has the segment.
//
// For example, segment 4 is saved and ends at revision 20. After Append of revision 21, Last says 21
// and Saved says 20. Flush seals segment 5 and uploads it. While the upload fails, sealed is 5 and
// saved is 4, and each attempt sends the same bytes. After it has succeeded, Saved says 21 too.
type Writer struct {
	Options
	ctx   context.Context
	store objstore.Store
	lock  objstore.Lock

	// open has the pages that are not sealed yet, and is nil if there are none.
	open *openSegment
	// sealed is the header of the newest segment whose bytes are final, and saved is the header of the newest segment in the
	// store. Both are nil in an empty backup. Invariant: either they are the same pointer, or sealed is the only segment that the
	// store lacks, and unsent is its payload.
	sealed, saved *header
	unsent        []byte
	// next is the number that the next segment will get. No segment that the writer knows of has this number.
	next int64
	// sealedAt is when this writer last sealed a segment, or zero if it has sealed none.
	sealedAt time.Time
	// last says where the backup ends, including the pages in open. It is nil without a base.
	last *kvpb.BackupPage
	// failure is the error that the method Failure returns.
	failure error

	// base is the revision and time at which the current chain begins.
	base Moment
	// needsBase says that OpenWriter has found the newest chain damaged, or encrypted to other recipients. Append refuses pages
	// until there is a new base.
	needsBase bool
	// baseLost says that an object of the current chain was deleted or archived after the writer was opened. Append still takes
	// pages, so that the caller can finish its write before it starts a new base.
	baseLost bool
	// checkedAt is when the writer last tried to open the base.
	checkedAt time.Time
	overlap   overlap

	// leasing says that new segments have a lease, because the store has no exclusive lock.
	leasing bool
	// lease is this writer's newest lease. The goroutine of keepLease extends it until stopExtending
	// is called, and touches no other field.
	lease         atomic.Pointer[lease]
	stopExtending func()

	// pruneAgain says that Prune has not run since the writer was opened, or since the last base.
	pruneAgain bool
	// removing counts the goroutine that deletes pruned segments. stopRemoving ends it and waits.
	removing     sync.WaitGroup
	stopRemoving func()
}

// openSegment collects the pages of the next segment in memory. They pass from Writer through encrypter into stored.
type openSegment struct {
	*backup.Writer
	encrypter io.WriteCloser
	stored    bytes.Buffer
	// changes says that some page does more than advance the backup's time.
	changes bool
}

// OpenWriter locks a store, and finds where its backup ends.
func OpenWriter(ctx context.Context, store objstore.Store, o Options) (*Writer, error) {
	lock, err := store.Lock(ctx)
	if err != nil {
		return nil, err
	}
	w := &Writer{
		Options: o, ctx: ctx, store: store, lock: lock, next: 1, checkedAt: time.Now(),
		leasing: !lock.Exclusive(), stopExtending: func() {},
		pruneAgain: true, stopRemoving: func() {},
	}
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
	w.overlap.needed = int64(time.Duration(c.sizes[chain.base]/assumedBytesPerSecond) * time.Second / w.Every)
	w.overlap.earlierEnd, err = c.earlierEnd(w.ctx, chain)
	return err
}

// continuesWith reports whether segments for these recipients may be added to a chain.
func (c *Chain) continuesWith(recipients string) bool {
	return c.Damage == nil && c.newest.Recipients == recipients
}

// Last returns a page without contents that says where the appended pages end, or nil without a base.
func (w *Writer) Last() *kvpb.BackupPage { return w.last }

// Saved is like Last, but says where a restore would end. That position is after Last while a new chain is still repeating the
// changes that the previous chain has saved.
func (w *Writer) Saved() *kvpb.BackupPage {
	if w.catchingUp() {
		return w.overlap.earlierEnd.end()
	}
	return w.saved.end()
}

// Failure explains why the writer is stalled, or returns nil. It is the error of the last upload of a
// segment, or says that the context ended during an upload.
func (w *Writer) Failure() error { return w.failure }

// uploading is deferred around work that may wait for the store: defer w.uploading(ctx)(). If ctx ends during that work, it
// records an unfinished upload as w.failure, because an upload that hangs returns no error of its own.
func (w *Writer) uploading(ctx context.Context) (done func()) {
	live := ctx.Err() == nil
	return func() {
		if live && ctx.Err() != nil && w.failure == nil {
			w.failure = fmt.Errorf("%s: %w: an upload has not finished", w.store.Path(""), objstore.ErrRemote)
		}
	}
}

// NeedsBase reports whether further pages are useless without a new base (full backup), because the newest chain is damaged or is
// encrypted to other recipients. The result can change with every Sync.
func (w *Writer) NeedsBase() bool { return w.needsBase || w.baseLost }

// BaseDue reports whether it is time for a new base: the backup has a revision after its newest base, and its last page is at
// least the duration every later than that base.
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
	if p.Revision != w.last.Revision || p.NextEntry != w.last.NextEntry || p.Auth != nil || len(p.Leases) > 0 {
		w.open.changes = true
	}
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
	if w.open == nil || time.Since(w.sealedAt) < max(w.interval(), w.spareInterval()) {
		return nil
	}
	err := w.Flush()
	if err == nil && time.Since(w.checkedAt) >= checkEvery {
		w.checkBase()
	}
	return err
}

// checkBase sets baseLost if the base was deleted or archived. Other failures say nothing about the
// base, and a new base would not bring back a missing permission.
func (w *Writer) checkBase() {
	w.checkedAt = time.Now()
	err := tryOpen(w.ctx, w.store, w.sealed.Base)
	if errors.Is(err, fs.ErrNotExist) || (errors.Is(err, objstore.ErrUnreadable) && !errors.Is(err, fs.ErrPermission)) {
		w.baseLost = true
		w.Log.Error("the base of the backup was deleted or archived: starting a new one; check the lifecycle rules of the bucket", "error", err)
	}
}

// interval returns how long after the previous segment the segment that is being collected must be saved.
func (w *Writer) interval() time.Duration {
	if w.open.changes {
		return w.Every - min(w.Every/10, 100*time.Millisecond) // slightly early, so that jitter does not postpone it to the next Sync
	}
	return max(w.Every, idleEvery)
}

// Flush saves all appended pages now, unless the chain has no segment numbers left (see Full).
func (w *Writer) Flush() error { return w.flush(w.ctx) }

// flush first retries the upload of a segment that an earlier call has left unsaved, and then saves the pages in w.open.
func (w *Writer) flush(ctx context.Context) error {
	if err := w.send(ctx); err != nil || w.open == nil || w.Full() {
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

// Close saves the remaining pages, even if the context has ended, and releases the lock.
func (w *Writer) Close() error {
	defer w.lock.Release()
	w.DropBase()
	w.stopExtending()
	w.stopRemoving() // the next writer deletes the remaining pruned segments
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
