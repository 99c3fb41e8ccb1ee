package hub

import (
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Resumer is a Source whose Page may also succeed from a compacted position, if it is certain to leave out no event of its range.
// A watch that has missed no event can then resume across a compaction.
type Resumer interface {
	// CompactedByClient returns the newest compaction that a client of this process has requested. As in etcd, such a compaction
	// cancels all watches that are behind it.
	CompactedByClient() int64
}

// overtaken handles a watch that is catching up and whose next revision has been compacted. It advances the watch towards the
// compacted revision if the watch has missed no event, and cancels the watch otherwise. As in etcd, the cancellation has no
// header revision.
func (w *watch) overtaken(ctx context.Context, compacted int64) Message {
	next, missed := w.skipCompacted(ctx, compacted)
	if !missed && next <= w.next {
		w.wait(ctx)
		return Message{}
	}
	h := w.stream.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case w.stream.closed || w.stream.watches[w.id] != w:
		return Message{}
	case !missed:
		w.next, w.after = next, api.End(next-1)
		return Message{}
	}
	w.leave()
	return Message{Kind: Canceled, Watch: w.id, Compacted: compacted}
}

// skipCompacted asks a node whether the range of a watch had an event from w.next up to the revision before compacted. If it had
// one, or the node cannot tell, missed is true. Otherwise the range had no event before next, which is below compacted if the node
// lags or has not answered.
func (w *watch) skipCompacted(ctx context.Context, compacted int64) (next int64, missed bool) {
	h := w.stream.hub
	source, ok := h.source.(Resumer)
	if !ok || w.next >= compacted || w.next < source.CompactedByClient() {
		return 0, true
	}
	if !h.reads.Acquire(ctx, fair.SenderOf(ctx)) {
		return w.next, false
	}
	defer h.reads.Release()
	page, err := w.ask(ctx, &kvpb.FeedRequest{
		After: position.Wire(api.End(w.next - 1)), Key: []byte(w.key), RangeEnd: []byte(w.end), MaxBytes: 1,
	}, w.next)
	switch kind := api.KindOf(err); {
	case err != nil:
		return w.next, kind != "" && !kind.Retryable()
	case len(page.GetEvents()) > 0:
		return compacted, page.GetEvents()[0].GetKv().GetModRevision() < compacted
	}
	return min(compacted, wholeUpTo(position.From(page.GetThrough()))+1), false
}
