package connections

import (
	"bytes"
	"cmp"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/api"
)

// inboxesMax bounds Traffic.Inboxes.
const inboxesMax = 8

// Traffic counts the messages and bytes of a client's or leaf node's network connection since it was opened.
type Traffic struct {
	ID            uint64
	Principal     string // empty for an anonymous connection
	Leaf, TLS     bool
	Address, Name string
	Start         time.Time

	Messages, ReceivedBytes, SentBytes int64

	// Watches counts the connection's subscriptions to events. Inboxes lists some of its other subscriptions, wildcards first.
	Watches int64
	Inboxes []string
}

// Traffic lists the connections of an account, the oldest first. If account is empty, it lists the connections of all accounts.
func (t *Table) Traffic(account string, subscriptions bool) (all []Traffic) {
	found, err := t.srv.Connz(&server.ConnzOptions{Account: account, Username: true, Limit: math.MaxInt})
	if err != nil {
		return nil // Connz fails only for invalid options
	}
	for _, c := range found.Conns {
		if c.IP == "" || c.Account == "" { // an in-process connection, or one that has not logged in yet
			continue
		}
		one := Traffic{
			ID: c.Cid, Address: net.JoinHostPort(c.IP, strconv.Itoa(c.Port)), Name: c.Name, Start: c.Start, TLS: c.TLSVersion != "",
			Messages: c.InMsgs, ReceivedBytes: c.InBytes, SentBytes: c.OutBytes,
		}
		one.Principal, one.Leaf = accounts.Principal(c.Account)
		if c.Account == accounts.KV || accounts.Anonymous(one.Principal) {
			one.Principal = ""
		}
		if subscriptions && c.NumSubs > 0 {
			one.Watches, one.Inboxes = t.subscriptionsOf(c.Cid)
		}
		all = append(all, one)
	}
	return all
}

// subscriptionsOf returns Traffic.Watches and Traffic.Inboxes of a connection.
func (t *Table) subscriptionsOf(id uint64) (watches int64, inboxes []string) {
	c := cmp.Or(t.srv.GetClient(id), t.srv.GetLeafNode(id))
	if c == nil {
		return 0, nil
	}
	for subject := range natsx.Subjects(c) {
		first, _, _ := bytes.Cut(subject, []byte("."))
		switch {
		case bytes.HasPrefix(subject, []byte(api.SubjectWatch)), string(first) == "*", string(first) == ">":
			watches++
		case slices.Contains(accounts.ReservedTokens, string(first)):
		case bytes.HasSuffix(subject, []byte(".*")):
			inboxes = slices.Insert(inboxes[:min(len(inboxes), inboxesMax-1)], 0, string(subject))
		case len(inboxes) < inboxesMax:
			inboxes = append(inboxes, string(subject))
		}
	}
	return watches, inboxes
}
