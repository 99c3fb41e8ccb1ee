package server

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
)

const (
	// idRetention is how long a message id is remembered at least.
	idRetention = api.DedupMinMillis * time.Millisecond
	// idReserveBytes of the window are for urgent writes.
	idReserveBytes = mvcc.IDRoomMax / 64
	// idSharedBelow is the room in the window below which senders' usage is tracked.
	idSharedBelow = mvcc.IDRoomMax / 4 * 3
)

// ageIDs halves what senders have used of the window, twice in each retention period, until ctx ends.
func (o *responder) ageIDs(ctx context.Context) {
	for wait.Idle(ctx, idRetention/2) {
		o.ids.Halve()
	}
}

// admitID fails if a write's sender has used its share of the window, of which room is left.
func (r *request) admitID(room int64) error {
	if room >= idSharedBelow || r.Priority() == replica.Urgent {
		return nil
	}
	// Each of the sender's writes in flight may have the largest reply.
	room -= idReserveBytes + r.admitted.own/requestBytes*api.DedupResultBytes
	if !fair.WithinShare(r.out.ids.Of(r.sender), room) {
		return api.Errorf(api.KindOverloaded, "this user or connection has used its share of the message ids of the last %v: write more slowly, or ask for smaller replies", idRetention)
	}
	r.out.ids.Add(r.sender, mvcc.IDBytesMin)
	r.chargesID = true
	return nil
}

// chargeID adds the reply that is remembered with the request's id to its sender's usage.
func (r *request) chargeID(res mvcc.Result) {
	if !r.chargesID || res.Duplicate {
		return
	}
	size := proto.Size(res.Response)
	if size > api.DedupResultBytes { // it is remembered without its results
		size = 0
	}
	if res.Err != nil {
		size = len(res.Err.Message)
	}
	r.out.ids.Add(r.sender, int64(max(size+len(r.Parsed.MsgID)-mvcc.IDBytesMin/2, 0)))
}
