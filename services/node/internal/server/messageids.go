package server

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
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

// idAges knows which message ids are old enough to be forgotten. Every node measures from when it
// applied them, by its monotonic clock, so a restart or a new leader can only make that later.
type idAges struct{ samples []idSample }

// idSample says that all ids below next had been applied at a time.
type idSample struct {
	at   int64
	next uint64
}

// sample adds a sample, and returns the number below which all ids have reached idRetention.
func (a *idAges) sample(now int64, next uint64) (before uint64) {
	a.samples = append(a.samples, idSample{now, next})
	old := func(i int) bool { return now-a.samples[i].at >= int64(idRetention) }
	for len(a.samples) > 1 && old(1) {
		a.samples = a.samples[1:]
	}
	if old(0) {
		return a.samples[0].next
	}
	return 0
}

// forgetIDs has the leader evict the message ids that exceed the window, once they are old enough.
func (s *Server) forgetIDs(ctx context.Context) {
	var ages idAges
	var halved int64
	for range wait.Every(ctx, wait.Tick) {
		p := s.Raft.State()
		now := s.Raft.Now() // after the state
		if c := p.ForgetIDs(ages.sample(now, p.NextID())); c != nil && s.Raft.Role().Serving {
			entry, err := command.Encode(c, "", "")
			if err != nil {
				s.Fail(err)
				return
			}
			s.Raft.Submit(entry)
		}
		if now-halved >= int64(idRetention/2) {
			halved = now
			s.out.ids.Halve()
		}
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
