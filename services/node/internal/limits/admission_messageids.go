package limits

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// idRetention is how long a message id is remembered at least.
	idRetention = api.DedupMinMillis * time.Millisecond
	// idReserveBytes is reserved for urgent writes in the deduplication window, the bounded memory in which the state machine
	// remembers message ids.
	idReserveBytes = mvcc.IDRoomMax / 64
	// idSharedBelow is the free room in the deduplication window of message ids below which each sender's usage is tracked and
	// limited.
	idSharedBelow = mvcc.IDRoomMax / 4 * 3
)

// ageIDs halves each sender's recorded usage of the deduplication window twice per idRetention, until ctx ends.
func (c *Admission) ageIDs(ctx context.Context) {
	for wait.Idle(ctx, idRetention/2) {
		c.ids.Halve()
	}
}

// AdmitID fails if a write's sender has used its share of the deduplication window, the bounded memory in which the state machine
// remembers message ids. room is the free space in that window.
func (t *Ticket) AdmitID(room int64) error {
	if room >= idSharedBelow || t.priority == replica.Urgent {
		return nil
	}
	// Assume that each of the sender's writes in flight will be remembered with a reply of the maximum size.
	room -= idReserveBytes + t.own/requestBytes*api.DedupResultBytes
	if !fair.WithinShare(t.control.ids.Of(t.sender), room) {
		return api.Errorf(api.KindOverloaded, "this user or connection has used its share of the message ids of the last %v: write more slowly, or ask for smaller replies", idRetention)
	}
	t.control.ids.Add(t.sender, mvcc.IDBytesMin)
	t.chargesID = true
	return nil
}

// ChargeID charges the sender for the reply that the state machine remembers with the request's message id.
func (t *Ticket) ChargeID(id string, res mvcc.Result) {
	if !t.chargesID || res.Duplicate {
		return
	}
	size := proto.Size(res.Response)
	if size > api.DedupResultBytes { // a reply above this size is remembered without its results
		size = 0
	}
	if res.Err != nil {
		size = len(res.Err.Message)
	}
	t.control.ids.Add(t.sender, int64(max(size+len(id)-mvcc.IDBytesMin/2, 0)))
}
