package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// watchLimit keeps a client within its user's limit of watches. A node cannot refuse a single subscription; it closes the
// connection of a client that has too many. So the client asks the node how many watches the user has, before it subscribes and
// after a reconnect.
type watchLimit struct {
	mu        sync.Mutex
	link      context.Context // the connection to which the following fields apply; nil for none
	unlimited bool
	room      int64     // how many more subscriptions the user may have
	until     time.Time // when the value of room expires, and must be requested again
}

// watchStatus asks once for the user's limits and current number of watches. It returns nil if it gets no answer; the node alone
// then enforces the limit.
func (c *Client) watchStatus(ctx context.Context) *kvpb.AuthStatusResponse {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	status := new(kvpb.AuthStatusResponse)
	if _, err := c.tryPage(ctx, api.SubjectAuthStatus, &kvpb.AuthStatusRequest{}, status, 1); err != nil {
		return nil
	}
	return status
}

func errWatchLimit(status *kvpb.AuthStatusResponse) error {
	return usage.Exceeded(status.User, status.Limits.Watches, "watches on each node", usage.Interval)
}

// listenWithinLimit calls listen, unless the watch needs a new subscription that would exceed the user's limit.
func (c *Client) listenWithinLimit(w *Watcher) error {
	if !c.nc.AuthRequired() || w.acting || c.subscribed(w.scope.Events) {
		return c.listen(w)
	}
	l := &c.watchLimit
	l.mu.Lock()
	defer l.mu.Unlock()
	if link := c.conn.Current(); l.link != link || (!l.unlimited && (l.room <= 0 || time.Now().After(l.until))) {
		status := c.watchStatus(w.ctx)
		limit := status.GetLimits().GetWatches()
		l.link, l.unlimited, l.room, l.until = link, limit == 0, limit-status.GetWatches(), time.Now().Add(usage.Interval)
		if limit > 0 && l.room <= 0 && !c.subscribed(w.scope.Events) {
			return errWatchLimit(status)
		}
	}
	l.room--
	return c.listen(w)
}

func (c *Client) subscribed(subject string) bool {
	c.listening.Lock()
	defer c.listening.Unlock()
	l := c.listener
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.topics[subject] != nil && !l.topics[subject].tailOnly
}

// shedWatches waits until the client has reconnected. If the user then has more watches than its limit allows, it ends the
// client's newest watches.
func (c *Client) shedWatches(l *listener, link context.Context) {
	if !c.nc.AuthRequired() {
		return
	}
	ctx, cancel := joined(l.running, link)
	defer cancel()
	for pause := newBackoff(); !c.nc.IsConnected(); {
		if !pause.sleep(ctx, retry.NoLeaderPause) {
			return
		}
	}
	status := c.watchStatus(ctx)
	if status.GetLimits().GetWatches() == 0 {
		return
	}
	var ending []*Watcher
	l.mu.Lock()
	newest := slices.SortedFunc(maps.Values(l.topics), func(a, b *topic) int { return cmp.Compare(b.number, a.number) })
	for _, t := range newest[:min(int64(len(newest)), max(0, status.Watches-status.Limits.Watches))] {
		ending = append(ending, t.watches...)
	}
	l.mu.Unlock()
	for _, w := range ending {
		w.end(errWatchLimit(status))
	}
}
