package etcdauth

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// errExpired ends the streams and waiting calls whose workload token has expired. Its gRPC code makes clients open their streams
// again, which succeeds if they have a new token by then.
var errExpired = status.Error(codes.Unavailable, "kvorum: the token has expired: call again with a new one")

// endAt returns a context that is canceled with errExpired at expiry, or earlier by FollowIssuers. A zero expiry returns ctx
// unchanged. The context has no deadline, because a deadline would replace the timeouts of the requests that are made with the
// context.
func (l *Logins) endAt(ctx context.Context, expiry time.Time) (_ context.Context, release func()) {
	if expiry.IsZero() {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(time.Until(expiry), func() { cancel(errExpired) })
	call := &workloadCall{TokenFrom(ctx), cancel}
	l.workloadCalls.Store(call, nil)
	return ctx, func() {
		l.workloadCalls.Delete(call)
		timer.Stop()
		cancel(nil)
	}
}
