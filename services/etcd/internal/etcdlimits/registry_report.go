package etcdlimits

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// ID returns the id of the gateway in its reports.
func (r *Registry) ID() string { return r.id }

// Run reports the clients' usage to the nodes once a second while there are connections, and acts on the responses, until ctx
// ends.
func (r *Registry) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.opened:
		}
		for since, busy := time.Now(), true; busy && wait.Sleep(ctx, usage.Interval); {
			report := r.report(time.Since(since))
			since, busy = time.Now(), len(report.Connections) > 0
			_ = r.exchange(ctx, report) // the next report makes up for a failure
		}
	}
}

// exchange sends a report, closes the connections that the response names, and enforces the current limits.
func (r *Registry) exchange(ctx context.Context, report *kvpb.GatewayRequest) error {
	defer r.enforce()
	resp, err := r.store.Report(ctx, report)
	if err != nil {
		return err
	}
	r.refresh(ctx, resp.AuthRevision)
	if len(resp.Close) == 0 {
		return nil
	}
	for _, id := range resp.Close {
		_, number, _ := usage.SplitID(id) // an invalid id gives 0, which is no connection's number
		r.mu.Lock()
		c := r.conns[number]
		r.mu.Unlock()
		if c == nil {
			report.Unknown = append(report.Unknown, id)
			continue
		}
		_ = c.Close() // fails if its client has just closed it
		report.Closed = append(report.Closed, id)
		report.Connections = slices.DeleteFunc(report.Connections, func(c *kvpb.ConnectionUsage) bool { return c.Id == id })
	}
	report.Throttled = nil
	_, err = r.store.Report(ctx, report)
	return err
}

// refresh records the current auth revision, and reloads the limits of each user whose limits were read at another revision.
func (r *Registry) refresh(ctx context.Context, revision uint64) {
	stale := map[*user]string{}
	r.mu.Lock()
	if r.revision.Swap(revision) != revision {
		clear(r.tokens)
	}
	for _, u := range r.users {
		if u.revision != revision {
			stale[u] = u.token
		}
	}
	r.mu.Unlock()
	for u, token := range stale {
		found, err := r.ask(ctx, token)
		if api.KindOf(err).Retryable() {
			return
		}
		if found != u { // the token is no longer valid, or authentication is disabled
			r.mu.Lock()
			u.limits, u.revision = nil, revision
			r.mu.Unlock()
		}
	}
}

// enforce applies the users' limits. It closes a user's newest connections above the limit, and cancels excess watches, starting
// with the stream that has the most. It also forgets users who have neither connections nor streams.
func (r *Registry) enforce() {
	var closing []*Conn
	r.mu.Lock()
	for _, c := range r.conns {
		if c.refused || (c.user != nil && c.user.tooManyConnections()) {
			closing = append(closing, c)
		}
	}
	slices.SortFunc(closing, func(a, b *Conn) int { return cmp.Compare(b.number, a.number) })
	closing = slices.DeleteFunc(closing, func(c *Conn) bool {
		if c.refused || !c.user.tooManyConnections() {
			return !c.refused
		}
		c.user.throttled.Connections++
		c.assign(nil)
		return false
	})
	for _, u := range r.users {
		u.shedWatches()
	}
	maps.DeleteFunc(r.users, func(_ string, u *user) bool { return u.connections == 0 && len(u.streams) == 0 })
	maps.DeleteFunc(r.tokens, func(_ string, u *user) bool { return r.users[u.name] != u })
	r.mu.Unlock()
	for _, c := range closing {
		_ = c.Close() // fails if its client has just closed it
	}
}

func (u *user) tooManyConnections() bool {
	return u.limits.GetConnections() > 0 && u.connections > u.limits.Connections
}

func (u *user) shedWatches() {
	limit := u.limits.GetWatches()
	if limit == 0 {
		return
	}
	excess, lengths := -limit, map[*WatchStream]int64{}
	for s := range u.streams {
		lengths[s] = s.count()
		excess += lengths[s]
	}
	for _, s := range slices.SortedFunc(maps.Keys(lengths), func(a, b *WatchStream) int { return cmp.Compare(lengths[b], lengths[a]) }) {
		if n := min(excess, lengths[s]); n > 0 {
			s.watches.Shed(int(n), tooManyWatches(u.name, limit))
			u.throttled.Watches += n
			excess -= n
		}
	}
}

// report returns the usage since the previous report, which was made period ago.
func (r *Registry) report(period time.Duration) *kvpb.GatewayRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	report, watches, users := &kvpb.GatewayRequest{Id: r.id}, map[*Conn]int64{}, map[string]*kvpb.UserUsage{}
	for s := range r.streams {
		watches[s.conn] += int64(s.watches.Len())
	}
	for _, c := range r.conns {
		row := c.describe(period)
		if users[row.User] == nil {
			users[row.User] = &kvpb.UserUsage{Name: row.User, Usage: new(kvpb.Usage)}
		}
		row.Usage.Watches = watches[c]
		users[row.User].Connections++
		usage.Add(users[row.User].Usage, row.Usage)
		report.Connections = append(report.Connections, row)
	}
	for _, u := range r.users {
		if n := &u.throttled; n.Connections+n.Watches > 0 && len(report.Throttled) < usage.GatewayRowsMax {
			report.Throttled = append(report.Throttled, &kvpb.Throttled{User: u.name, Connections: n.Connections, Watches: n.Watches})
			n.Reset()
		}
	}
	report.Users = usage.Costliest(slices.Collect(maps.Values(users)), usage.GatewayRowsMax)
	report.Connections = usage.Costliest(report.Connections, usage.GatewayRowsMax)
	return report
}

// describe returns the connection with its rates since the last call. registry.mu is locked.
func (c *Conn) describe(period time.Duration) *kvpb.ConnectionUsage {
	before := c.reported
	now := &kvpb.Usage{Requests: c.requests.Load(), Refusals: c.refusals.Load(), ReceivedBytes: c.received.Load(), SentBytes: c.sent.Load()}
	c.reported = now
	row := &kvpb.ConnectionUsage{
		Id: usage.ID(c.registry.id, c.number), Kind: usage.KindEtcd, Address: c.address, Name: c.name, AgeMillis: time.Since(c.opened).Milliseconds(),
		Usage: usage.Rates(now, before, period),
	}
	if now.ReceivedBytes > 0 {
		row.Transport = usage.Transport(!c.plain.Load())
	}
	if c.user != nil {
		row.User = c.user.name
	}
	return row
}
