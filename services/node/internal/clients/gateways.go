package clients

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/usage"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
)

const (
	// reportKept is how long the report of a gateway counts.
	reportKept = 3 * usage.Interval
	// trustedMax and untrustedMax bound the reports of each kind, and perUserMax the untrusted ones of one user.
	trustedMax, untrustedMax, perUserMax = 128, 32, 8
)

// report is the last one of a gateway.
type report struct {
	Report *kvpb.GatewayRequest
	// Trusted: the sender may speak for all users. Otherwise it is a user, such as that of a hub's link.
	Trusted bool
	Age     time.Duration // in a Sample

	from string
	at   time.Time
}

// gateways has what etcd gateways report. They are ordinary clients, so a node cannot ask them.
type gateways struct {
	mu      sync.Mutex
	reports map[string]report     // by id
	closing map[string]chan error // by the id of a connection; each has room for the outcome
}

// expire drops old reports. g.mu is locked.
func (g *gateways) expire(now time.Time) {
	maps.DeleteFunc(g.reports, func(_ string, r report) bool { return now.Sub(r.at) > reportKept })
}

func (g *gateways) current(now time.Time) (all []report) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expire(now)
	for _, r := range g.reports {
		r.Age = now.Sub(r.at)
		all = append(all, r)
	}
	return all
}

// Report takes the report of a gateway that has logged in as a principal, and keeps it.
func (l *Ledger) Report(from string, ask *kvpb.GatewayRequest) (*kvpb.GatewayResponse, error) {
	t := l.current()
	r := report{Report: ask, Trusted: t.users == nil || from == auth.Gateway, from: from, at: time.Now()}
	if name := t.of(from).name; !r.Trusted {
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
		c.Kind = usage.KindEtcd
	}
	resp := new(kvpb.GatewayResponse)
	var err error
	if resp.Close, err = l.gateways.take(r); err != nil || t.users == nil {
		return resp, err
	}
	resp.AuthRevision = t.users.Settings.Revision
	for _, n := range ask.Throttled {
		if u := t.users.Users[n.User]; u != nil {
			t.of(auth.ID(u)).throttle(limitConnections, n.Connections)
			t.of(auth.ID(u)).throttle(limitWatches, n.Watches)
		}
	}
	return resp, nil
}

// take stores a report, and returns the connections that its gateway is to close.
func (g *gateways) take(r report) (closing []string, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expire(r.at)
	id := r.Report.Id
	if old, known := g.reports[id]; known && !r.Trusted && old.from != r.from {
		return nil, api.Errorf(api.KindBadRequest, "another gateway has the id %q", id)
	} else if !known && !g.hasRoom(r) {
		return nil, api.Errorf(api.KindOverloaded, "too many gateways report to this node")
	}
	for connection, outcome := range g.closing {
		switch host, _, _ := usage.SplitID(connection); {
		case host != id:
		case slices.Contains(r.Report.Closed, connection):
			outcome <- nil
			delete(g.closing, connection)
		case slices.Contains(r.Report.Unknown, connection):
			outcome <- ErrNoConnection(connection)
			delete(g.closing, connection)
		default:
			closing = append(closing, connection)
		}
	}
	r.Report = &kvpb.GatewayRequest{Id: id, Inbox: r.Report.Inbox, Users: r.Report.Users, Connections: r.Report.Connections}
	g.reports[id] = r
	return closing, nil
}

func (g *gateways) hasRoom(r report) bool {
	alike, own := 0, 0
	for _, other := range g.reports {
		if other.Trusted == r.Trusted {
			alike++
		}
		if other.from == r.from {
			own++
		}
	}
	return r.Trusted && alike < trustedMax || alike < untrustedMax && own < perUserMax
}

// ErrNoConnection is the error for an id that names nothing.
func ErrNoConnection(id string) error {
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
		for _, c := range l.bus.Traffic(false) { // which has no connection of this process
			if c.ID == number {
				l.bus.Disconnect(number)
				return nil
			}
		}
	}
	return ErrNoConnection(id)
}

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
		return ErrNoConnection(id)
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
