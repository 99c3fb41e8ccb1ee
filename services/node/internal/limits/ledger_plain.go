package limits

import (
	"time"

	"github.com/kvorum/kvorum/libs/shared/usage"
)

// A plain write has no reply subject, so a refusal would lose it. It cannot wait for its turn in a node either: the node cannot tell
// a user's connections apart, so the writes of all of them would have to wait behind it. Therefore a plain write proceeds at once, and
// its publisher pays afterwards. The client's node charges the write to an allowance of its own, which may go into debt, and stops
// reading from the user's publishers until that debt is paid (see connections.Publishers). The user's other requests are not affected.

// The debt is bounded for publishers that cannot be paused, such as those that connect anew for each write. The bounds are above what
// a node reads of a burst before a pause begins.
const (
	plainDebtMax      = 1 << 16
	plainDebtBytesMax = 64 << 20
)

// plainAllowance has the rates of a user's plain writes at this node.
type plainAllowance struct {
	requests, writes usage.Bucket
	paidAt           time.Time // when the last debt ends or has ended; zero if there was none
}

// ChargePlain charges a plain write to the allowance of its principal. It reports false if the principal has no rate limit, or too
// much debt. The write must then pass Admit like any other.
func (l *Ledger) ChargePlain(principal string, writeBytes int, now time.Time) bool {
	a := l.current().entryOf(principal)
	if a.limiter == nil {
		return false
	}
	a.limiter.mu.Lock()
	defer a.limiter.mu.Unlock()
	p := &a.limiter.plain
	wait := max(p.requests.Wait(now), p.writes.Wait(now))
	if p.requests.Debt() >= plainDebtMax || p.writes.Debt() >= plainDebtBytesMax {
		return false
	}
	p.requests.Take(1)
	p.writes.Take(writeBytes)
	if wait > 0 {
		p.paidAt = now.Add(max(p.requests.Wait(now), p.writes.Wait(now)))
		a.throttle(limitDelayed, 1)
	}
	return true
}

// PlainDebt returns when the plain writes of a principal are within its rates again. That may be in the past, or zero. The debt is
// critical from half of its bound on.
func (l *Ledger) PlainDebt(principal string) (paidAt time.Time, critical bool) {
	limiter := l.current().entryOf(principal).limiter
	if limiter == nil {
		return time.Time{}, false
	}
	limiter.mu.Lock()
	defer limiter.mu.Unlock()
	p, now := &limiter.plain, time.Now()
	indebted := max(p.requests.Wait(now), p.writes.Wait(now)) > 0
	return p.paidAt, indebted && (p.requests.Debt() >= plainDebtMax/2 || p.writes.Debt() >= plainDebtBytesMax/2)
}
