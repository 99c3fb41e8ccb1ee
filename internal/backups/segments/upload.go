package segments

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// seal completes h as the header of the next segment, and uploads that segment. All earlier segments must have been saved.
func (w *Writer) seal(ctx context.Context, h *header, payload []byte) error {
	h.Number, h.Recipients = w.next, w.Recipients.Fingerprint()
	h.setEnd(w.last)
	if w.leasing {
		h.LeaseEndMillis = w.leaseEnd()
	}
	if err := h.encode(); err != nil {
		return err
	}
	w.next++
	w.sealed, w.unsent, w.sealedAt = h, payload, time.Now()
	return w.send(ctx)
}

// send uploads the segment w.sealed, unless it is saved already. Every attempt sends the same bytes, so it is harmless if an
// attempt that seemed to fail takes effect later.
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
			return nil
		}
		if !errors.Is(err, objstore.ErrRemote) {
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

// checkOwn is called when an object with the name of the segment w.sealed already exists. It succeeds if that object is this
// writer's segment, which an earlier attempt has created although it seemed to fail.
func (w *Writer) checkOwn(ctx context.Context) error {
	h, err := (&Catalog{store: w.store}).header(ctx, w.sealed.Number)
	if err == nil && !bytes.Equal(h.line, w.sealed.line) {
		return w.errOtherWriter(h.Number)
	}
	return err
}
