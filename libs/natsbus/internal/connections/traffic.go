package connections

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

// Traffic lists the connections of an account, or of all if it is empty, the oldest first.
func (t *Table) Traffic(account string, subscriptions bool) (all []Traffic) {
	found, err := t.srv.Connz(&server.ConnzOptions{Account: account, Username: true, Limit: math.MaxInt})
	if err != nil {
		return nil // it fails only for invalid options
	}
	for _, c := range found.Conns {
		if c.IP == "" || c.Account == "" { // in this process, or not logged in yet
			continue
		}
		one := Traffic{
			ID: c.Cid, Address: net.JoinHostPort(c.IP, strconv.Itoa(c.Port)), Name: c.Name, Start: c.Start,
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

// subscriptionCount classifies the subscriptions of a connection.
type subscriptionCount struct {
	watches int64
	inboxes []string
}

// subscriptionsOf returns Traffic.Watches and Traffic.Inboxes of a connection.
func (t *Table) subscriptionsOf(id uint64) (watches int64, inboxes []string) {
	c := t.srv.GetClient(id)
	if c == nil {
		c = t.srv.GetLeafNode(id)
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
