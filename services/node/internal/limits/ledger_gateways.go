package limits

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

const (
	// reportKept is how long a node uses the usage report of an etcd gateway. A gateway sends a report every usage.Interval.
	reportKept = 3 * usage.Interval
	// A node keeps at most trustedMax trusted reports of gateways (see report.Trusted), and untrustedMax untrusted reports. One
	// user can have at most perUserMax of the untrusted reports.
	trustedMax, untrustedMax, perUserMax = 128, 32, 8
)

// gatewayReport is the last usage report of an etcd gateway. Nodes exchange its exported fields as part of a Sample.
type gatewayReport struct {
	Report *kvpb.GatewayRequest
	// Trusted is set if the sender may report on all users. Otherwise the sender is an ordinary user, such as the user of a leaf
	// link that the gateway connects through, and all rows of the report are attributed to that user.
	Trusted bool
	// Age is the time since the report arrived. It is set only in a Sample, where a timestamp would not do, because the clocks of
	// nodes differ.
	Age time.Duration

	from string    // the principal that sent the report
	at   time.Time // when it arrived
}

// gateways holds the usage reports of etcd gateways. Gateways are ordinary clients, so a node cannot send them a request. It can
// only put an instruction into its reply to a report. For example, an operator closes a connection:
//
//  1. disconnect enters the connection's id in closing, and waits.
//  2. take puts the id into the reply to each report of that gateway.
//  3. The gateway closes the connection, and lists its id as closed in the next report.
//  4. take removes the id from closing, and passes the outcome to disconnect.
type gateways struct {
	mu sync.Mutex
	// reports is indexed by the id of the gateway. It may have old entries until expire is called.
	reports map[string]gatewayReport
	// closing has the connections that gateways are asked to close, by id. Each channel has room for one outcome, and is removed
	// from the map when the outcome is sent, so sending never blocks.
	closing map[string]chan error
}

// expire drops old reports. g.mu is locked.
func (g *gateways) expire(now time.Time) {
	maps.DeleteFunc(g.reports, func(_ string, r gatewayReport) bool { return now.Sub(r.at) > reportKept })
}

// current returns the reports that have not expired, with their ages.
func (g *gateways) current(now time.Time) (all []gatewayReport) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expire(now)
	for _, r := range g.reports {
		r.Age = now.Sub(r.at)
		all = append(all, r)
	}
	return all
}

// Report records the report of a gateway that has logged in as the principal from. The ledger keeps ask, so the caller must not
// change it afterwards.
func (l *Ledger) Report(from string, ask *kvpb.GatewayRequest) (*kvpb.GatewayResponse, error) {
	t := l.current()
	r := gatewayReport{Report: ask, Trusted: t.users == nil || from == auth.Gateway, from: from, at: time.Now()}
	if !r.Trusted {
		name := t.entryOf(from).name
		for _, u := range ask.Users {
			u.Name = name
		}
		for _, c := range ask.Connections {
			c.User = name
		}
		for _, n := range ask.Throttled {
			n.User = name
		}
	}
	for _, c := range ask.Connections {
		c.Kind, c.Refusal = usage.KindEtcd, ""
	}
	closing, err := l.gateways.take(r)
	resp := &kvpb.GatewayResponse{Close: closing}
	if err != nil || t.users == nil {
		return resp, err
	}
	resp.AuthRevision = t.users.Settings.Revision
	for _, n := range ask.Throttled {
		user := t.users.Users[n.User]
		if user != nil {
			a := t.entryOf(auth.ID(user))
			a.throttle(limitConnections, n.Connections)
			a.throttle(limitWatches, n.Watches)
		}
	}
	return resp, nil
}

// take stores a report, and returns the connections that its gateway is to close.
func (g *gateways) take(r gatewayReport) (closing []string, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expire(r.at)
	id := r.Report.Id
	old, known := g.reports[id]
	if known && !r.Trusted && old.from != r.from {
		return nil, api.Errorf(api.KindBadRequest, "another gateway has the id %q", id)
	}
	if !known && !g.hasRoom(r) {
		return nil, api.Errorf(api.KindOverloaded, "too many gateways report to this node")
	}
	for connection, outcome := range g.closing {
		host, _, _ := usage.SplitID(connection)
		switch {
		case host != id: // the connection belongs to another gateway
		case slices.Contains(r.Report.Closed, connection):
			outcome <- nil
			delete(g.closing, connection)
		case slices.Contains(r.Report.Unknown, connection):
			outcome <- errNoConnection(connection)
			delete(g.closing, connection)
		default:
			closing = append(closing, connection)
		}
	}
	// The other fields of the report have been dealt with, and would only take memory.
	r.Report = &kvpb.GatewayRequest{Id: id, Inbox: r.Report.Inbox, Users: r.Report.Users, Connections: r.Report.Connections}
	g.reports[id] = r
	return closing, nil
}

// hasRoom reports whether the first report of a gateway may be stored. g.mu is locked.
func (g *gateways) hasRoom(r gatewayReport) bool {
	alike, own := 0, 0
	for _, other := range g.reports {
		if other.Trusted == r.Trusted {
			alike++
		}
		if other.from == r.from {
			own++
		}
	}
	return (r.Trusted && alike < trustedMax) || (alike < untrustedMax && own < perUserMax)
}

// errNoConnection returns the error for an unknown connection id.
func errNoConnection(id string) error {
	return api.Errorf(api.KindNotFound, "there is no connection %s: see `kvorum clients`", usage.Clip(id))
}

// Disconnect closes a connection of this node or of a gateway that reports to it, or removes a durable consumer.
func (l *Ledger) Disconnect(ctx context.Context, id string) error {
	host, number, err := usage.SplitID(id)
	if err != nil {
		return err
	}
	if strings.HasSuffix(host, usage.GatewaySuffix) {
		return l.gateways.disconnect(ctx, host, id)
	}
	if host == l.node+usage.ConsumerSuffix && l.durables.remove(number) {
		return nil
	}
	if host == l.node {
		for _, c := range l.bus.Traffic(false) { // the list leaves out the node's own connections
			if c.ID == number {
				l.bus.Disconnect(number)
				return nil
			}
		}
	}
	return errNoConnection(id)
}

// disconnect asks a gateway to close a connection, and waits until the gateway confirms that or ctx ends.
func (g *gateways) disconnect(ctx context.Context, gateway, id string) error {
	outcome := make(chan error, 1)
	g.mu.Lock()
	g.expire(time.Now())
	_, known := g.reports[gateway]
	busy := g.closing[id] != nil || len(g.closing) >= usage.GatewayRowsMax
	if known && !busy {
		g.closing[id] = outcome
	}
	g.mu.Unlock()
	switch {
	case !known:
		return errNoConnection(id)
	case busy:
		return api.Errorf(api.KindOverloaded, "this connection, or too many others, are being closed: try again")
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closing[id] == outcome {
		delete(g.closing, id)
	}
	return api.Errorf(api.KindTimeout, "the gateway %s has not confirmed that it closed the connection", gateway)
}

// HasGateway reports whether an etcd gateway has just reported to this node.
func (l *Ledger) HasGateway() bool { return len(l.gateways.current(time.Now())) > 0 }
