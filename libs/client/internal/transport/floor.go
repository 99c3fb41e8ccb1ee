package transport

import (
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/protocol/retry"
	"github.com/kvorum/kvorum/libs/api"
)

// All attempts of a write carry the id floor that the client had before the first one: see RETRIES.md.

var noFloor = []string{api.NoIDFloor}

// currentFloor returns the value of api.HeaderRequestFloor for a new call.
func (c *Conn) currentFloor() []string {
	if floor := c.floor.Load(); floor != nil {
		return *floor
	}
	return noFloor
}

// attempt calls send, and handles the id floor of a write. If the leader refuses the write because its floor is too old, attempt
// sends it again with the leader's floor, where that is safe. If that floor expires too, as for an upload on a slow line, the
// write is sent without a floor, and the receiving node supplies its own.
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

// withFloor gives the call a newer floor, and returns a copy of the request with that floor, or without any floor if omit is set.
// It returns nil if that is unsafe, because an earlier attempt may have taken effect and the store may have forgotten its message
// id.
func (k *call) withFloor(r *Request, floor []string, leaderMillis string, omit bool) *Request {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.uncertainSince.IsZero() {
		// Also measure by the leader's clock, which includes any time for which this machine was frozen.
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
