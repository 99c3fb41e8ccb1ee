package transport

import (
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// All attempts of a write carry the id floor (see api.HeaderRequestFloor) that the client had before the first attempt. With it,
// the store can refuse an attempt whose message id it may have forgotten: see RETRIES.md.

var noFloor = []string{api.NoIDFloor}

// currentFloor returns the value of api.HeaderRequestFloor for a new call.
func (c *Conn) currentFloor() []string {
	if floor := c.floor.Load(); floor != nil {
		return *floor
	}
	return noFloor
}

// attempt calls send, and handles a write's id floor (api.HeaderRequestFloor). If the leader refuses the write because its floor
// is too old, attempt sends the write again with the leader's current floor, where that is safe. If the new floor expires too, as
// it can during an upload on a slow link, the write is sent without a floor. The receiving node then supplies its own floor.
func (k *call) attempt(r *Request, timeout time.Duration, first bool) (*nats.Msg, error) {
	for refusals := 0; ; refusals++ {
		reply, err := k.send(r, timeout, first && refusals == 0)
		if err != nil || !r.Write || reply.Header[api.HeaderFloor] == nil {
			return reply, err
		}
		floor := reply.Header[api.HeaderFloor]
		k.conn.floor.Store(&floor)
		leaderMillis := reply.Header.Get(api.HeaderFloorExpired)
		if leaderMillis == "" || refusals > 1 {
			return reply, nil
		}
		if r = k.withFloor(r, floor, leaderMillis, refusals > 0); r == nil {
			return reply, nil
		}
	}
}

// withFloor gives the call a newer id floor, and returns a copy of the request with that floor. If omit is set, the copy has no
// floor. withFloor returns nil if sending the request again is unsafe, because an earlier attempt may have taken effect and the
// store may have forgotten its message id.
func (k *call) withFloor(r *Request, floor []string, leaderMillis string, omit bool) *Request {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.uncertainSince.IsZero() {
		// Measure the time since that earlier attempt by the leader's clock too, which includes any time for which this machine
		// was frozen.
		millis, err := strconv.ParseInt(leaderMillis, 10, 64)
		if omit || err != nil || max(time.Since(k.uncertainSince), time.UnixMilli(millis).Sub(k.uncertainSince)) > retry.Window {
			return nil
		}
	}
	k.floor = floor
	again := *r
	again.Header = maps.Clone(r.Header)
	again.Header[api.HeaderRequestFloor] = floor
	if omit {
		delete(again.Header, api.HeaderRequestFloor)
	}
	return &again
}
