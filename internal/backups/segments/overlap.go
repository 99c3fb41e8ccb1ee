package segments

// This file lets a chain go on while the base of the next one is uploaded.
//
// A base has the number of its chain's first segment in its name, and segment numbers have no gaps. So
// the writer names the base with a later number, and the old chain uses those before it. For example,
// segment 7 ends at revision 20, and 16 numbers are spare:
//
//	24-X2M….snapshot  the base as of revision 20, whose upload takes 30 s
//	8 to 10           the revisions 21 to 29, saved meanwhile
//	11 to 23          padding: segments that are saved early, and may have no changes
//	24                begins the new chain, at revision 20
//	25                the revisions 21 to 29 again, which the caller reads from the cluster
//
// Between the segments 24 and 25, the old chain ends later than the new one. Until the new one has caught
// up, a restore uses the old one, and nothing is pruned.

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/backup"
)

const (
	// A background base leaves between spareMin and spareMax segment numbers to the old chain: twice as many as the last base
	// needed.
	spareMin = 16
	spareMax = 1024
	// assumedBytesPerSecond estimates the upload time of a base that an earlier writer has saved.
	assumedBytesPerSecond = 4 << 20
	// padFor is the time after which Pad begins no further segment.
	padFor = 500 * time.Millisecond
)

// overlap is the state of a writer between two chains.
type overlap struct {
	// base is the base in the background, or nil. The old chain may use the segment numbers from first up to, but not including,
	// reserved.
	base            *Base
	first, reserved int64
	began           time.Time
	// padding says that the upload of base has ended.
	padding bool
	// needed is how many segments were saved or due during the last upload of a base.
	needed int64
	// earlierEnd is the last header of the previous chain, or nil if that chain is of no use.
	earlierEnd *header
}

// NewBackgroundBase saves all pages, and begins a base that another goroutine may write while pages are
// appended. After its Finish, call Pad until the chain is Full, and then SwitchChain. If it fails, call DropBase.
func (w *Writer) NewBackgroundBase(ctx context.Context) (*Base, error) {
	if err := w.Flush(); err != nil {
		return nil, err
	}
	o := &w.overlap
	o.first, o.reserved = w.next, w.next+min(max(2*o.needed, spareMin), spareMax)
	o.began, o.padding = time.Now(), false
	var err error
	o.base, err = w.createBase(ctx, o.reserved)
	return o.base, err
}

// Full reports whether the chain has used all numbers before the base in the background. Nothing more
// is saved until SwitchChain or DropBase, so the caller should stop appending.
func (w *Writer) Full() bool { return w.overlap.base != nil && w.next == w.overlap.reserved }

// spareInterval spreads the remaining numbers over as much time as the upload has taken so far. With a
// segment every 10 s, 16 numbers last for about 10 minutes.
func (w *Writer) spareInterval() time.Duration {
	if w.overlap.base == nil || w.Full() {
		return 0
	}
	return w.sealedAt.Sub(w.overlap.began) / time.Duration(w.overlap.reserved-w.next)
}

// Pad uses up the spare segment numbers by saving segments early. It returns after a short time, so that the caller can append
// new changes.
func (w *Writer) Pad() error {
	if o := &w.overlap; !o.padding {
		o.padding, o.needed = true, max(w.next-o.first, int64(time.Since(o.began)/w.Every))
	}
	for began := time.Now(); !w.Full() && time.Since(began) < padFor; {
		if err := w.Append(w.last); err != nil {
			return err
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// SwitchChain begins the chain of the background base, which must be finished. Last then goes back to that base's revision.
func (w *Writer) SwitchChain() error {
	for full := false; !full; full = w.Full() {
		if err := w.Pad(); err != nil {
			return err
		}
	}
	if err := w.send(w.ctx); err != nil {
		return err
	}
	base := w.overlap.base
	w.overlap.base, w.open = nil, nil
	return w.beginChain(base)
}

// DropBase gives up the base in the background, if there is one. A later Prune removes its object.
func (w *Writer) DropBase() { w.overlap.base = nil }

// catchingUp reports whether the previous chain has changes that the newest one has not saved yet.
func (w *Writer) catchingUp() bool { return w.overlap.earlierEnd.endsAfter(w.saved) }

// completesCatchUp reports whether the newest chain has caught up once the open segment is saved. That
// segment is due at once, because releases up to 0.5.0 restore the newest chain even if it ends earlier.
func (w *Writer) completesCatchUp() bool {
	var appended header
	appended.setEnd(w.last)
	return w.catchingUp() && !w.overlap.earlierEnd.endsAfter(&appended)
}

// endsAfter reports whether a segment, which may be nil, ends with a later change than another one.
func (h *header) endsAfter(other *header) bool {
	return h != nil && (h.Revision > other.Revision || (h.Revision == other.Revision && h.NextEntry > other.NextEntry))
}

// earlierEnd returns the header before an undamaged chain if that ends later than the chain, or else nil.
func (c *Catalog) earlierEnd(ctx context.Context, chain *Chain) (*header, error) {
	if chain.Damage != nil || c.baseBefore(chain.start-1) == "" {
		return nil, nil //nolint:nilerr // the chain itself reports its damage
	}
	h, err := c.header(ctx, chain.start-1)
	if errors.Is(err, backup.ErrDamaged) || errors.Is(err, objstore.ErrUnreadable) {
		return nil, nil
	}
	if err != nil || !h.endsAfter(chain.last) || h.Recipients != chain.last.Recipients {
		return nil, err
	}
	return h, nil
}

// furthest returns chain, or the chain before it if that one reaches further toward the moment.
func (c *Catalog) furthest(ctx context.Context, chain *Chain, until backup.Until) (*Chain, error) {
	_, end := chain.Range()
	if (until.Revision != 0 && until.Revision <= end.Revision) || (!until.Time.IsZero() && !until.Time.After(end.Time)) {
		return chain, nil
	}
	h, err := c.earlierEnd(ctx, chain)
	if h == nil {
		return chain, err
	}
	earlier, err := c.newestWith(ctx, func(other *Chain) bool { return other.start < chain.start })
	if earlier == nil || earlier.Damage != nil {
		return chain, err
	}
	return earlier, nil
}
