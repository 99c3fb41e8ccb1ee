package limits

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// Sample is what the clients of one node cost during one usage.Interval. Its figures of requests and
// bytes are per second. Nodes exchange it as JSON, so the names of its fields must not change.
type Sample struct {
	// Served has the requests that this node has answered, by user, whichever node the user is connected to. Connected has what
	// the NATS server has counted for the connections to this node, by user.
	Served, Connected []*kvpb.UserUsage
	// Connections has the connections to this node, and the node's durable consumers that no client uses.
	Connections []sampledConnection
	// Senders has the requests that this node has answered, by the connection that sent them.
	Senders  []senderUsage
	Gateways []gatewayReport
}

// sampledConnection is a row of the list of connections.
type sampledConnection struct {
	*kvpb.ConnectionUsage
	// Senders are the names under which nodes may have counted the connection's requests. The names are derived from the
	// connection's reply inboxes, or from its address if it is a connection to an etcd gateway.
	Senders []string
}

type senderUsage struct {
	Sender senderCounters
	Usage  *kvpb.Usage
}

func (s senderUsage) GetUsage() *kvpb.Usage { return s.Usage }

// sampling is a measurement that Ledger.Sample has in progress. All callers that ask meanwhile share its result.
type sampling struct {
	done   chan struct{} // closed when sample is set
	sample Sample
}

// Sample measures the node's clients for up to usage.Interval. The caller must not change the result.
func (l *Ledger) Sample() Sample {
	l.mu.Lock()
	s, first := l.sampling, l.sampling == nil
	if first {
		s = &sampling{done: make(chan struct{})}
		l.sampling = s
	}
	l.mu.Unlock()
	if first {
		s.sample = l.measure(func() { time.Sleep(usage.Interval) })
		l.mu.Lock()
		l.sampling = nil
		l.mu.Unlock()
		close(s.done)
	}
	<-s.done
	return s.sample
}

// costliest returns the most expensive clients. Unless user is empty, the result has only that user.
func (s Sample) costliest(user string) Sample {
	name := func(u *kvpb.UserUsage) string { return u.Name }
	return Sample{
		Served: costliestOf(s.Served, user, name), Connected: costliestOf(s.Connected, user, name),
		Connections: costliestOf(s.Connections, user, func(c sampledConnection) string { return c.User }),
		Senders:     costliestOf(s.Senders, user, func(s senderUsage) string { return s.Sender.User }),
		Gateways:    s.Gateways,
	}
}

// costliestOf returns the most expensive rows of a user, or of all users if user is empty.
func costliestOf[T interface{ GetUsage() *kvpb.Usage }](all []T, user string, userOf func(T) string) []T {
	all = slices.DeleteFunc(slices.Clone(all), func(row T) bool { return user != "" && userOf(row) != user })
	return usage.Costliest(all, usage.RowsMax)
}

// measure reads all counters before and after it calls during, and returns the differences as rates.
// For example, if a user's total grows from 1,000 to 1,300 requests in 1.5 s, the sample has 200 per
// second. A connection that opens meanwhile is compared with zero, and one that closes is left out.
func (l *Ledger) measure(during func()) (s Sample) {
	before, totals := map[uint64]natsbus.Traffic{}, map[*counters]*kvpb.Usage{}
	for _, c := range l.bus.Traffic(false) {
		before[c.ID] = c
	}
	for _, a := range l.current().accounts {
		totals[a.counters] = a.total()
	}
	w, began := &senderWindow{counts: bySender{}}, time.Now()
	l.window.Store(w)
	during()
	l.window.Store(nil)
	senders, period, t := w.close(), time.Since(began), l.current()

	for _, a := range t.accounts {
		u := usage.Rates(a.total(), totals[a.counters], period)
		if u.Requests+u.Refusals > 0 {
			s.Served = append(s.Served, &kvpb.UserUsage{Name: a.name, Usage: u})
		}
	}
	s.Gateways = l.gateways.current(time.Now())
	users := userTable{}
	for _, now := range l.bus.Traffic(true) {
		c := l.describe(t, now, before[now.ID], period, s.Gateways)
		s.Connections = append(s.Connections, c)
		if c.Kind != usage.KindGateway {
			users.add(&kvpb.UserUsage{Name: c.User, Connections: 1, Usage: c.Usage})
		}
	}
	s.Connections = append(s.Connections, l.abandoned(t)...)
	l.addHeld(t, users, senders)
	s.Connected = users.rows()
	for sender, u := range senders {
		s.Senders = append(s.Senders, senderUsage{sender, usage.Rates(u, nil, period)})
	}
	return s
}

func usageOf(t natsbus.Traffic) *kvpb.Usage {
	return &kvpb.Usage{Requests: t.Messages, ReceivedBytes: t.ReceivedBytes, SentBytes: t.SentBytes, Watches: t.Watches}
}

// describe returns the row of a connection, given its counters at both ends of a period.
func (l *Ledger) describe(t *accountTable, now, before natsbus.Traffic, period time.Duration, gateways []gatewayReport) sampledConnection {
	c := sampledConnection{ConnectionUsage: &kvpb.ConnectionUsage{
		Id: usage.ID(l.node, now.ID), User: t.entryOf(now.Principal).name, Kind: usage.KindNATS,
		Address: now.Address, Name: usage.Clip(now.Name), AgeMillis: time.Since(now.Start).Milliseconds(), Transport: usage.Transport(now.TLS),
		Usage: usage.Rates(usageOf(now), usageOf(before), period),
	}}
	for _, inbox := range now.Inboxes {
		c.Senders = append(c.Senders, usage.Clip(fair.Inbox(inbox)))
	}
	// Without authentication, a gateway's connection is recognised by the inbox in its report.
	own := func(r gatewayReport) bool { return r.Trusted && slices.Contains(c.Senders, fair.Inbox(r.Report.Inbox)) }
	switch {
	case now.Leaf:
		c.Kind = usage.KindLeaf
	case now.Principal == auth.Gateway, now.Principal == auth.Anonymous && slices.ContainsFunc(gateways, own):
		c.Kind = usage.KindGateway
	}
	return c
}

// addHeld adds the KeyValue consumers and the leases that this node knows of to the usage of the users and connections that hold
// them.
func (l *Ledger) addHeld(t *accountTable, users userTable, senders bySender) {
	for _, a := range t.accounts {
		a.watches.mu.Lock()
		for e := a.watches.consumers.Front(); e != nil; e = e.Next() {
			senders.entryOf(senderCounters{a.name, e.Value.(*consumer).connection}).Watches++
			users.entryOf(a.name).Usage.Watches++
		}
		a.watches.mu.Unlock()
	}
	for _, s := range l.leases.prune() {
		senders.entryOf(s).Leases++
		users.entryOf(s.User).Usage.Leases++
	}
}
