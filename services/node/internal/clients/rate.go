package clients

import (
	"bytes"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// limiter has a token bucket for each rate limit of a user. A bucket holds one second of its rate.
//
// For example, a user may make 100 requests and write 1,000 bytes per second. After a quiet second, a put of 3,000 bytes passes,
// and leaves the bucket writes 2,000 bytes in debt. The next put is told to wait two seconds, and is charged nothing. Meanwhile,
// reads still pass, because they take a token only from the bucket requests.
type limiter struct {
	mu               sync.Mutex
	requests, writes usage.Bucket
	// releases is an extra bucket, with the same rate as requests, for requests that may release a lock of etcd's client library.
	// Those requests cannot be exempt from the limits, because they look like ordinary deletes.
	releases usage.Bucket
}

// newLimiter returns nil if the limits have no rate.
func newLimiter(l *kvpb.Limits) *limiter {
	if l.GetRate() == 0 && l.GetWriteRate() == 0 {
		return nil
	}
	return &limiter{requests: usage.NewBucket(l.Rate), writes: usage.NewBucket(l.WriteRate), releases: usage.NewBucket(l.Rate)}
}

// take charges a request and returns 0. If a bucket is empty, it charges nothing, and returns how long
// the client has to wait and for which limit.
func (l *limiter) take(now time.Time, writeBytes int, release bool) (time.Duration, limit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if release {
		writeBytes = 0
		if l.releases.Wait(now) == 0 {
			l.releases.Take(1)
			return 0, 0
		}
	}
	wait := l.requests.Wait(now)
	writes := l.writes.Wait(now)
	if writeBytes > 0 && writes > wait {
		return writes, limitWriteRate
	}
	if wait == 0 {
		l.requests.Take(1)
		l.writes.Take(writeBytes)
	}
	return wait, limitRate
}

// Admit charges a request to the rate limits of its principal, or refuses it. writeBytes is what
// the request adds to the log.
func (l *Ledger) Admit(principal string, ask proto.Message, writeBytes int, now time.Time) error {
	if principal == auth.Anonymous {
		return nil
	}
	a := l.current().entryOf(principal)
	if a.limiter == nil || exempt(ask, a) {
		return nil
	}
	wait, by := a.limiter.take(now, writeBytes, mayRelease(ask))
	if wait == 0 {
		return nil
	}
	a.throttle(by, 1)
	if by == limitWriteRate {
		return usage.Exceeded(a.name, a.limits().WriteRate, "bytes of writes per second", wait)
	}
	return usage.Exceeded(a.name, a.limits().Rate, "requests per second on each node", wait)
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
