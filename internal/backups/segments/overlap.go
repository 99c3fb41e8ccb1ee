package segments

// This file lets the writer keep adding segments to the current chain while the base (full backup) of the next chain is uploaded.
//
// A base's name contains the number of its chain's first segment, and segment numbers have no gaps. So the writer names the new
// base with a later number, and the old chain uses the spare numbers before it. For example, segment 7 ends at revision 20, and
// 16 numbers are spare:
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

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/objstore"
)

const (
	// While a base is uploaded in the background, the old chain gets twice as many spare segment numbers as it needed during the
	// last such upload, but at least spareMin and at most spareMax.
	spareMin = 16
	spareMax = 1024
	// assumedBytesPerSecond is the upload rate that is assumed for a base that an earlier writer has saved, to estimate its
	// upload time.
	assumedBytesPerSecond = 4 << 20
	// padFor is the time after which Pad begins no further segment.
	padFor = 500 * time.Millisecond
)

// overlap is a Writer's state while it changes from the old chain to the chain of a base that is uploaded in the background.
type overlap struct {
	// base is the base that is being uploaded in the background, or nil. The old chain may use the segment numbers from first up
	// to, but not including, reserved.
	base            *Base
	first, reserved int64
	began           time.Time
	// padding says that the upload of base has ended, and that Pad has begun to use up the spare segment numbers.
	padding bool
	// needed is how many segments were saved or due during the last upload of a base.
	needed int64
	// earlierEnd is the last header of the previous chain, or nil if that chain is of no use.
	earlierEnd *header
}

// NewBackgroundBase saves all appended pages, and begins a base that another goroutine may write while further pages are
// appended. After Base.Finish, call Pad until Full reports true, and then SwitchChain. If the base fails, call DropBase.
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

// Full reports whether the current chain has used all segment numbers below the number that is reserved for the background base.
// Nothing more is saved until SwitchChain or DropBase, so the caller should stop appending.
func (w *Writer) Full() bool { return w.overlap.base != nil && w.next == w.overlap.reserved }

// spareInterval returns the minimum interval between segments while a base is uploaded in the background. It spreads the
// remaining spare segment numbers over as much time as the upload has taken so far. With a segment every 10 s, 16 numbers last
// for about 10 minutes.
func (w *Writer) spareInterval() time.Duration {
	if w.overlap.base == nil || w.Full() {
		return 0
	}
	return w.sealedAt.Sub(w.overlap.began) / time.Duration(w.overlap.reserved-w.next)
}

// Pad saves segments early, to use up the segment numbers below the number that is reserved for the background base. It returns
// after a short time, so that the caller can append new changes.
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

// DropBase abandons the full backup that is being written in the background, if there is one. A later Prune removes its object.
func (w *Writer) DropBase() { w.overlap.base = nil }

// catchingUp reports whether the previous chain has changes that the newest one has not saved yet.
func (w *Writer) catchingUp() bool { return w.overlap.earlierEnd.endsAfter(w.saved) }

// endsAfter reports whether the segment with header h ends with a later change than the other segment. h may be nil.
func (h *header) endsAfter(other *header) bool {
	return h != nil && (h.Revision > other.Revision || (h.Revision == other.Revision && h.NextEntry > other.NextEntry))
}

// earlierEnd returns the last header of the previous chain if chain is undamaged and the previous chain ends with a later change.
// Otherwise it returns nil.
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

// furthest returns chain, or the previous chain if that one gets closer to the revision or time in until.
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
