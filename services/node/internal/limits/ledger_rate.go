package limits

import (
	"bytes"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// rateLimiter has a token bucket for each rate limit of a user. A bucket holds one second of its rate.
//
// For example, a user may make 100 requests and write 1,000 bytes per second. After a quiet second, a put of 3,000 bytes passes,
// and leaves the bucket writes 2,000 bytes in debt. The next put would have to wait two seconds, so it is refused, and is charged
// nothing. Meanwhile, reads still pass, because they take a token only from the bucket requests. A request that waits is charged at
// once, so each later request waits longer, which keeps their order.
type rateLimiter struct {
	mu               sync.Mutex
	requests, writes usage.Bucket
	// releases is an extra bucket, with the same rate as requests, for requests that may release a lock of etcd's client library.
	// Those requests cannot be exempt from the limits, because they look like ordinary deletes.
	releases usage.Bucket
	plain    plainAllowance
}

// newRateLimiter returns nil if the limits have no rate.
func newRateLimiter(l *kvpb.Limits) *rateLimiter {
	if l.GetRate() == 0 && l.GetWriteRate() == 0 {
		return nil
	}
	requests, writes := usage.NewBucket(l.Rate), usage.NewBucket(l.WriteRate)
	return &rateLimiter{requests: requests, writes: writes, releases: requests, plain: plainAllowance{requests: requests, writes: writes}}
}

// take returns how long a request has to wait for its turn, and for which limit. It charges the request unless that is longer than
// patience.
func (l *rateLimiter) take(now time.Time, patience time.Duration, writeBytes int, release bool) (time.Duration, limit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if release {
		writeBytes = 0
		if l.releases.Wait(now) == 0 {
			l.releases.Take(1)
			return 0, 0
		}
	}
	wait, by := l.requests.Wait(now), limitRate
	if writes := l.writes.Wait(now); writeBytes > 0 && writes > wait {
		wait, by = writes, limitWriteRate
	}
	if wait <= patience {
		l.requests.Take(1)
		l.writes.Take(writeBytes)
	}
	return wait, by
}

// Admit charges a request to the rate limits of its principal, and returns how long the request must wait for its turn. It refuses
// the request if that is longer than usage.TurnWaitMax, or than half of timeout. writeBytes is what the request adds to the log.
func (l *Ledger) Admit(principal string, ask proto.Message, writeBytes int, now time.Time, timeout time.Duration) (time.Duration, error) {
	if principal == auth.Anonymous {
		return 0, nil
	}
	a := l.current().entryOf(principal)
	if a.limiter == nil || exempt(ask, a) {
		return 0, nil
	}
	patience := max(0, min(usage.TurnWaitMax, timeout/2))
	wait, by := a.limiter.take(now, patience, writeBytes, mayRelease(ask))
	switch {
	case wait == 0:
		return 0, nil
	case wait <= patience:
		a.throttle(limitDelayed, 1)
		return wait, nil
	}
	a.throttle(by, 1)
	if by == limitWriteRate {
		return 0, usage.Exceeded(a.name, a.limits().WriteRate, "bytes of writes per second", wait)
	}
	return 0, usage.Exceeded(a.name, a.limits().Rate, "requests per second on each node", wait)
}

// exempt reports whether a request bypasses the rate limits. Even a throttled user must be able to keep its leases, release its
// locks, learn its limits and, as an administrator, change them. A batch is exempt because each of its parts is charged as a
// request of its own.
func exempt(ask proto.Message, a *account) bool {
	switch ask.(type) {
	case *kvpb.Batch, *kvpb.LeaseKeepAliveRequest, *kvpb.LeaseRevokeRequest, *kvpb.UnlockRequest,
		*kvpb.AuthStatusRequest, *kvpb.LoginRequest, *kvpb.GatewayRequest:
		return true
	case *kvpb.AuthChangeRequest, *kvpb.AuthListRequest, *kvpb.ClientsRequest, *kvpb.DisconnectRequest:
		return a.administrator()
	}
	return false
}

// mayRelease reports whether a request looks like etcd's Unlock or Resign: it only deletes one key,
// which ends with a slash and a lease id.
func mayRelease(ask proto.Message) bool {
	del, _ := ask.(*kvpb.DeleteRangeRequest)
	txn, ok := ask.(*kvpb.TxnRequest)
	if ok && len(txn.Compare) <= 1 && len(txn.Success) == 1 && len(txn.Failure) == 0 {
		del = txn.Success[0].GetDeleteRange()
	}
	name := bytes.TrimRight(del.GetKey(), "0123456789abcdef")
	digits := len(del.GetKey()) - len(name)
	return len(del.GetRangeEnd()) == 0 && 1 <= digits && digits <= 16 && bytes.HasSuffix(name, []byte("/"))
}
