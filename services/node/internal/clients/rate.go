package clients

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/usage"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
)

// bucket is a token bucket that holds one second of its rate. It can go into debt, so that a write
// larger than that passes too, and delays the following ones.
type bucket struct {
	rate, tokens float64 // a rate of 0 is no limit
	at           time.Time
}

func newBucket(rate int64) bucket { return bucket{rate: float64(rate), tokens: float64(rate)} }

// wait returns how long it takes until there is a token.
func (b *bucket) wait(now time.Time) time.Duration {
	if now.After(b.at) {
		b.tokens, b.at = min(b.rate, b.tokens+now.Sub(b.at).Seconds()*b.rate), now
	}
	if b.rate == 0 || b.tokens >= 1 {
		return 0
	}
	return max(time.Duration((1-b.tokens)/b.rate*float64(time.Second)), time.Millisecond)
}

func (b *bucket) take(n int) {
	if b.rate > 0 {
		b.tokens -= float64(n)
	}
}

// limiter has the rate limits of a user.
type limiter struct {
	mu               sync.Mutex
	requests, writes bucket
	releases         bucket // for requests that may release a lock of etcd's recipes
}

func newLimiter(l *kvpb.Limits) *limiter {
	if l.GetRate() == 0 && l.GetWriteRate() == 0 {
		return nil
	}
	return &limiter{requests: newBucket(l.Rate), writes: newBucket(l.WriteRate), releases: newBucket(l.Rate)}
}

// take charges a request, or returns how long to wait for which limit.
func (l *limiter) take(now time.Time, writeBytes int, release bool) (time.Duration, limit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if release {
		if writeBytes = 0; l.releases.wait(now) == 0 {
			l.releases.take(1)
			return 0, 0
		}
	}
	wait := l.requests.wait(now)
	if writes := l.writes.wait(now); writeBytes > 0 && writes > wait {
		return writes, limitWriteRate
	}
	if wait == 0 {
		l.requests.take(1)
		l.writes.take(writeBytes)
	}
	return wait, limitRate
}

// Admit charges a request to the rate limits of its principal, or refuses it. writeBytes is what
// the request adds to the log.
func (l *Ledger) Admit(principal string, ask proto.Message, writeBytes int, now time.Time) error {
	if principal == auth.Anonymous {
		return nil
	}
	a := l.current().of(principal)
	if a.limiter == nil || exempt(ask, a) {
		return nil
	}
	wait, by := a.limiter.take(now, writeBytes, mayRelease(ask))
	if wait == 0 {
		return nil
	}
	if a.throttle(by, 1); by == limitWriteRate {
		return usage.Exceeded(a.name, a.limits().WriteRate, "bytes of writes per second", wait)
	}
	return usage.Exceeded(a.name, a.limits().Rate, "requests per second on each node", wait)
}

// exempt reports whether a throttled user needs a request: to keep its leases, release its locks, learn
// its limits or, as an administrator, change them. The parts of a batch are requests of their own.
func exempt(ask proto.Message, a *account) bool {
	switch ask.(type) {
	case *kvpb.Batch, *kvpb.LeaseKeepAliveRequest, *kvpb.LeaseRevokeRequest, *kvpb.UnlockRequest,
		*kvpb.AuthStatusRequest, *kvpb.LoginRequest, *kvpb.GatewayRequest:
		return true
	case *kvpb.AuthChangeRequest, *kvpb.AuthListRequest, *kvpb.ClientsRequest, *kvpb.DisconnectRequest:
		return slices.Contains(a.user.Roles, auth.Root)
	}
	return false
}

// mayRelease reports whether a request looks like etcd's Unlock or Resign: it only deletes one key,
// which ends with a slash and a lease id.
func mayRelease(ask proto.Message) bool {
	del, _ := ask.(*kvpb.DeleteRangeRequest)
	if txn, ok := ask.(*kvpb.TxnRequest); ok && len(txn.Compare) <= 1 && len(txn.Success) == 1 && len(txn.Failure) == 0 {
		del = txn.Success[0].GetDeleteRange()
	}
	name := bytes.TrimRight(del.GetKey(), "0123456789abcdef")
	digits := len(del.GetKey()) - len(name)
	return len(del.GetRangeEnd()) == 0 && 1 <= digits && digits <= 16 && bytes.HasSuffix(name, []byte("/"))
}
