package natsbus

import (
	"bytes"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// inboxesMax bounds Traffic.Inboxes.
const inboxesMax = 8

// Traffic is what a network connection of a client or a leaf node has caused since it was opened.
type Traffic struct {
	ID            uint64
	Principal     string // empty for an anonymous one
	Leaf          bool
	Address, Name string
	Start         time.Time

	Messages, ReceivedBytes, SentBytes int64

	// Watches counts its subscriptions to events. Inboxes are some of its other ones, wildcards first.
	Watches int64
	Inboxes []string
}

// Traffic lists all connections, the oldest first. Watches and Inboxes are only set with
// subscriptions. That takes time in proportion to their number, but does not hold up a connection.
func (b *ClientBus) Traffic(subscriptions bool) []Traffic { return b.traffic("", subscriptions) }

// TrafficOf is Traffic for the principals that match, by principal. match must not call the bus.
func (b *ClientBus) TrafficOf(match func(principal string) bool, subscriptions bool) map[string][]Traffic {
	var names []string
	b.logins.mu.Lock()
	for name := range b.logins.accounts {
		if principal, _ := AccountPrincipal(name); match(principal) {
			names = append(names, name)
		}
	}
	b.logins.mu.Unlock()
	all := map[string][]Traffic{}
	for _, name := range names {
		principal, _ := AccountPrincipal(name)
		all[principal] = append(all[principal], b.traffic(name, subscriptions)...)
	}
	return all
}

func (b *ClientBus) traffic(account string, subscriptions bool) (all []Traffic) {
	found, err := b.server.NATS.Connz(&server.ConnzOptions{Account: account, Username: true, Limit: math.MaxInt})
	if err != nil {
		return nil // it fails only for invalid options
	}
	for _, c := range found.Conns {
		if c.IP == "" || c.Account == "" { // in this process, or not logged in yet
			continue
		}
		t := Traffic{
			ID: c.Cid, Address: net.JoinHostPort(c.IP, strconv.Itoa(c.Port)), Name: c.Name, Start: c.Start,
			Messages: c.InMsgs, ReceivedBytes: c.InBytes, SentBytes: c.OutBytes,
		}
		t.Principal, t.Leaf = AccountPrincipal(c.Account)
		if c.Account == accounts.KV || Anonymous(t.Principal) {
			t.Principal = ""
		}
		if subscriptions && c.NumSubs > 0 {
			t.Watches, t.Inboxes = b.subscriptionsOf(c.Cid)
		}
		all = append(all, t)
	}
	return all
}

// subscriptionCount classifies the subscriptions of a connection.
type subscriptionCount struct {
	watches int64
	inboxes []string
}

// subscriptionsOf returns Traffic.Watches and Traffic.Inboxes of a connection.
func (b *ClientBus) subscriptionsOf(id uint64) (watches int64, inboxes []string) {
	c := b.server.NATS.GetClient(id)
	if c == nil {
		c = b.server.NATS.GetLeafNode(id)
	}
	if c == nil {
		return 0, nil
	}
	var count subscriptionCount
	for subject := range natsx.Subjects(c) {
		count.add(subject)
	}
	return count.watches, count.inboxes
}

func (c *subscriptionCount) add(subject []byte) {
	first, _, _ := bytes.Cut(subject, []byte("."))
	switch {
	case bytes.HasPrefix(subject, []byte(api.SubjectWatch)), string(first) == "*", string(first) == ">":
		c.watches++
	case slices.Contains(accounts.ReservedTokens, string(first)):
	case bytes.HasSuffix(subject, []byte(".*")):
		c.inboxes = slices.Insert(c.inboxes[:min(len(c.inboxes), inboxesMax-1)], 0, string(subject))
	case len(c.inboxes) < inboxesMax:
		c.inboxes = append(c.inboxes, string(subject))
	}
}

// LimitConnections has the server ask admit about each client of a principal that has logged in.
// open is how many the principal already has on this server, apart from leaf nodes. If admit refuses,
// the server checks the principal's connections (see CheckSilence) and asks again, without those that
// are silent. A client that is refused again gets NATS's error for an account's connection limit.
// admit must not call the bus.
func (b *ClientBus) LimitConnections(admit func(principal string, open int) bool) {
	b.logins.mu.Lock()
	defer b.logins.mu.Unlock()
	b.logins.admitConnection = admit
}

// OnConnectionLimit has the server tell f the principal of each client that it refuses for LimitConnections.
func (b *ClientBus) OnConnectionLimit(f func(principal string)) {
	b.logins.mu.Lock()
	defer b.logins.mu.Unlock()
	b.logins.refusedConnection = f
}

var errConnectionLimit = api.Errorf(api.KindOverloaded, "the user has reached its limit of connections")

// withinConnectionLimit reports whether LimitConnections admits a client, if the silent connections
// of its principal do not count. l.mu is locked.
func (l *logins) withinConnectionLimit(c server.ClientAuthentication, principal string, user *server.User, silent []uint64) bool {
	if principal == "" || c.Kind() != server.CLIENT || l.admitConnection == nil {
		return true
	}
	open := user.Account.NumLocalConnections()
	for _, id := range silent {
		if l.srv.GetClient(id) != nil {
			open--
		}
	}
	return l.admitConnection(principal, open)
}

// admitWithinLimit is admit, but checks the principal's connections before it refuses a client for their number.
func (l *logins) admitWithinLimit(c server.ClientAuthentication, client Client, revision uint64) (bool, error) {
	in, err := l.admit(c, client, revision, nil)
	if err == errConnectionLimit {
		in, err = l.admit(c, client, revision, l.silence.check(l.srv, client.Principal).Silent())
	}
	if err == errConnectionLimit {
		natsx.QueueError(c, server.ErrTooManyAccountConnections)
		l.mu.Lock()
		refused := l.refusedConnection
		l.mu.Unlock()
		if refused != nil {
			refused(client.Principal)
		}
	}
	return in, err
}
