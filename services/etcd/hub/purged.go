package hub

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Hider is a Source in which purges hide values. Its Page refuses a page with such a value (see api.IsPurged), but Follow and
// FollowPage return it. A watch gets every event from after its creation, however slowly it reads. Of earlier events, it gets
// only those that Page returns, unless its filter leaves it no values.
type Hider interface {
	Passer
	// Hidden returns the last revision whose events may have hidden values.
	Hidden() int64
}

// mustAskStore reports whether the watch's next events may have values that are hidden from it. It must then not get them from
// the hub's memory.
func (w *watch) mustAskStore() bool {
	source, ok := w.stream.hub.source.(Hider)
	return ok && w.next <= min(w.created, source.Hidden())
}

// ask requests a page of the history for a watch that needs the revision next.
func (w *watch) ask(ctx context.Context, r *kvpb.FeedRequest, next int64) (*kvpb.FeedResponse, error) {
	page, err := w.stream.hub.source.Page(ctx, r)
	source, ok := w.stream.hub.source.(Hider)
	getsValues := !w.noPut || w.prev
	// The error names the first hidden value of the page. If that was put after the watch's creation, so were all further ones.
	if e, _ := errors.AsType[*api.Error](err); ok && api.IsPurged(err) && (!getsValues || max(next, e.ModRevision) > w.created) {
		return source.FollowPage(ctx, r)
	}
	return page, err
}
