package hub

import (
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// Resumer is a Source that can let a watch resume across a compaction.
type Resumer interface {
	// Resumable reports true only if it is certain that the key range had no event in the revisions [from, compacted). After an
	// error, the watch hub calls it again.
	Resumable(ctx context.Context, key, end string, from, compacted int64) (bool, error)
}

// overtaken handles a watch that is catching up and whose next revision has been compacted. It advances the watch to the
// compacted revision if the watch has missed no event, and cancels the watch otherwise. As in etcd, the cancellation has no
// header revision.
func (w *watch) overtaken(ctx context.Context, compacted int64) Message {
	resumable, err := w.resumable(ctx, compacted)
	if err != nil {
		w.wait(ctx)
		return Message{}
	}
	h := w.stream.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case w.stream.closed || w.stream.watches[w.id] != w:
		return Message{}
	case resumable:
		w.next, w.after = compacted, api.End(compacted-1)
		return Message{}
	}
	w.leave()
	return Message{Kind: Canceled, Watch: w.id, Compacted: compacted}
}

func (w *watch) resumable(ctx context.Context, compacted int64) (bool, error) {
	h := w.stream.hub
	source, ok := h.source.(Resumer)
	if !ok || w.next >= compacted {
		return false, nil
	}
	if !h.reads.Acquire(ctx, fair.SenderOf(ctx)) {
		return false, ctx.Err()
	}
	defer h.reads.Release()
	return source.Resumable(ctx, w.key, w.end, w.next, compacted)
}
