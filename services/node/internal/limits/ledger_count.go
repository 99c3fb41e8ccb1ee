package limits

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Answered describes a request that the node has answered.
type Answered struct {
	Principal      string
	Ask            proto.Message // nil if the request failed before it was parsed
	Received, Sent int           // the bytes of the request and of its reply
	Err            error         // nil if the request succeeded
}

// Count adds a request to the counters of its principal. connection returns the name of the sender's connection. Computing that
// name has a cost, so Count calls connection only while Ledger.Sample is measuring, and when a lease is granted.
func (l *Ledger) Count(r Answered, connection func() string) {
	a := l.current().entryOf(r.Principal)
	a.requests.Add(1)
	a.received.Add(int64(r.Received))
	a.sent.Add(int64(r.Sent))

	lease := granted(r.Ask)
	if r.Err == nil && lease != 0 {
		l.leases.add(lease, newSenderCounters(a.name, connection()))
	}
	refused := r.Err != nil && isRefusal(api.KindOf(r.Err))
	if refused {
		a.refusals.Add(1)
		if mvcc.IsLeaseLimit(r.Err) {
			a.throttle(limitLeases, 1)
		}
	}
	w := l.window.Load()
	if w != nil {
		w.count(senderCounters{a.name, connection()}, refused)
	}
}

// isRefusal reports whether a request failed for a limit, a quota or a missing right.
func isRefusal(k api.Kind) bool {
	switch k.Code() {
	case api.KindOverloaded.Code(), api.KindNoSpace.Code(), api.KindPermissionDenied.Code(), api.KindUnauthenticated.Code():
		return true
	}
	return false
}

// granted returns the id of the lease that a request grants if it succeeds, or 0.
func granted(ask proto.Message) int64 {
	switch ask := ask.(type) {
	case *kvpb.LeaseGrantRequest:
		return ask.Id
	case *kvpb.LockRequest:
		if ask.TtlMillis != 0 {
			return ask.Lease
		}
	}
	return 0
}
