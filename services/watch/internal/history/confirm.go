package history

import (
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// confirm answers a kv.sync request that lists key ranges, by which a client checks that its watches have missed no event. A
// range that the sender may not read is always reported as changed. That reveals nothing, and the watch on that range then gets
// an error from kv.history.
func (q *Server) confirm(s *fanout.Snapshot, req *request, m *kvpb.SyncRequest) (answer *kvpb.SyncResponse, err error) {
	if err := checkRanges(m.Ranges); err != nil {
		return nil, err
	}
	ctx, cancel := q.storeLimit.Apply(q.ctx, follow.Timeout)
	defer cancel()
	denied, err := q.permits.denied(ctx, req.principal, req.token, m.Ranges)
	switch {
	case err != nil && ctx.Err() != nil: // a retry finds the permissions that were checked so far in the cache
		return nil, api.Errorf(api.KindOverloaded, "the permissions for %d ranges were not checked in time: try again", len(m.Ranges))
	case err != nil:
		return nil, err
	}
	q.source.SawWatchers() // a watch may have no subscription in effect
	q.backfill(s, without(m.Ranges, denied))
	if m.Events {
		q.scan(req.sender, func() { answer = s.CatchUp(m.Ranges, denied, req.bytes) })
		return answer, nil
	}
	answer = s.Confirm(m.Ranges)
	answer.Changed = append(answer.Changed, denied...)
	slices.Sort(answer.Changed)
	answer.Changed = slices.Compact(answer.Changed)
	answer.PauseMillis = q.pacer.pause(req.sender, time.Now(), len(m.Ranges)).Milliseconds()
	return answer, nil
}

// without returns the ranges whose indexes are not in a sorted list.
func without(ranges []*kvpb.SyncRange, indexes []int64) (rest []*kvpb.SyncRange) {
	for i, r := range ranges {
		if _, listed := slices.BinarySearch(indexes, int64(i)); !listed {
			rest = append(rest, r)
		}
	}
	return rest
}

func checkRanges(ranges []*kvpb.SyncRange) error {
	if len(ranges) > api.MaxSyncRanges {
		return api.Errorf(api.KindTooLarge, "the request has %d ranges, the limit is %d", len(ranges), api.MaxSyncRanges)
	}
	for i, r := range ranges {
		switch {
		case len(r.Key) > api.MaxKeyBytes || len(r.RangeEnd) > api.MaxKeyBytes:
			return api.Errorf(api.KindBadKey, "a key of range %d has more than %d bytes", i, api.MaxKeyBytes)
		case r.Since == nil || r.Since.Revision < 0 || r.Since.Sub < 0 || r.Since.Sub > api.End(0).Sub:
			return api.Errorf(api.KindBadRequest, "range %d needs a position in since: REVISION.SUB, both from 0", i)
		case len(r.ProtoReflect().GetUnknown())+len(r.Since.ProtoReflect().GetUnknown()) > 0:
			return api.Errorf(api.KindBadRequest, "range %d has fields that this version does not know", i)
		}
	}
	return nil
}

// pacer bounds the rate of the kv.sync requests with ranges of all clients together, without state per client. Each answer
// reserves the next free time slot for that client's next request, and tells the client to pause until then. Senders are hashed
// to queues, and the busy queues share the rate equally. So a sender that ignores its pauses lengthens only the pauses in its own
// queue.
type pacer struct {
	mu   sync.Mutex
	free [pacerQueues]time.Time
}

// pause returns how long a client that has asked about the given number of ranges should wait before its next request.
func (p *pacer) pause(s fair.Sender, now time.Time, ranges int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	own, slot := &p.free[s.ID%pacerQueues], slotPerRequest+time.Duration(ranges)*slotPerRange
	wait := max(own.Sub(now), 0) + slot
	for i := range p.free {
		if other := &p.free[i]; other != own && other.After(now) {
			wait += slot
		}
	}
	wait = min(wait, pauseMax)
	*own = now.Add(wait)
	return wait
}
