package natsbus

import (
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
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
// subscriptions, which takes time in proportion to their number.
func (b *ClientBus) Traffic(subscriptions bool) []Traffic { return b.traffic("", subscriptions) }

// TrafficOf is Traffic for the principals that match, by principal. match must not call the bus.
func (b *ClientBus) TrafficOf(match func(principal string) bool, subscriptions bool) map[string][]Traffic {
	var accounts []string
	b.logins.mu.Lock()
	for name := range b.logins.accounts {
		if principal, _ := AccountPrincipal(name); match(principal) {
			accounts = append(accounts, name)
		}
	}
	b.logins.mu.Unlock()
	all := map[string][]Traffic{}
	for _, name := range accounts {
		principal, _ := AccountPrincipal(name)
		all[principal] = append(all[principal], b.traffic(name, subscriptions)...)
	}
	return all
}

func (b *ClientBus) traffic(account string, subscriptions bool) (all []Traffic) {
	found, err := b.server.srv.Connz(&server.ConnzOptions{Account: account, Username: true, Subscriptions: subscriptions, Limit: math.MaxInt})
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
		if t.Principal, t.Leaf = AccountPrincipal(c.Account); c.Account == accountKV || Anonymous(t.Principal) {
			t.Principal = ""
		}
		for _, subject := range c.Subs {
			t.subscribed(subject)
		}
		all = append(all, t)
	}
	return all
}

func (t *Traffic) subscribed(subject string) {
	switch first, _, _ := strings.Cut(subject, "."); {
	case strings.HasPrefix(subject, api.SubjectWatch), first == "*", first == ">":
		t.Watches++
	case slices.Contains(reservedTokens, first):
	case strings.HasSuffix(subject, ".*"):
		t.Inboxes = slices.Insert(t.Inboxes[:min(len(t.Inboxes), inboxesMax-1)], 0, subject)
	case len(t.Inboxes) < inboxesMax:
		t.Inboxes = append(t.Inboxes, subject)
	}
}

// LimitConnections has the server ask admit about each client of a principal that has logged in.
// open is how many the principal already has on this server, apart from leaf nodes. A client that
// is refused gets NATS's error for an account's connection limit. admit must not call the bus.
func (b *ClientBus) LimitConnections(admit func(principal string, open int) bool) {
	b.logins.mu.Lock()
	defer b.logins.mu.Unlock()
	b.logins.admitConnection = admit
}

var errConnectionLimit = api.Errorf(api.KindOverloaded, "the user has reached its limit of connections")

// checkConnectionLimit closes the connection of a client that LimitConnections refuses. l.mu is locked.
func (l *logins) checkConnectionLimit(c server.ClientAuthentication, principal string, user *server.User) error {
	if principal == "" || c.Kind() != server.CLIENT || l.admitConnection == nil || l.admitConnection(principal, user.Account.NumLocalConnections()) {
		return nil
	}
	natsx.WhileFull(user.Account, func() { l.reloader.Register(c, user) })
	return errConnectionLimit
}
