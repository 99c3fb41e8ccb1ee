package natsbus

import (
	"cmp"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/leafs"
	"github.com/kvorum/kvorum/libs/api"
)

// DefaultLeafMaxPayload is NATS's default max_payload.
const DefaultLeafMaxPayload = leafs.DefaultMaxPayload

// LeafLink is one connection of a leaf node.
type LeafLink = leafs.Link

// OnLeafLink sets the function login, which is called whenever a leaf node has logged in; the handshake waits for login to
// return. login returns a second function, connected, which is called with the link if the handshake succeeds. connected must not
// block. Both calls happen before the link's first subscription.
func (b *ClientBus) OnLeafLink(login func() (connected func(LeafLink))) {
	b.logins.Leafs.OnLink(b.interest, login)
}

// LeafLimitBelow checks a message size, including headers, against the smallest payload limit of any node's leaf port. It returns
// that limit if the size exceeds it, and otherwise 0.
func (b *ClientBus) LeafLimitBelow(size int) int { return leafs.LimitBelow(b.server.NATS, size) }

// AnyLeafPort reports whether this node, or any node to which it is connected, has a leaf port.
func (b *ClientBus) AnyLeafPort() bool { return b.LeafLimitBelow(api.MaxPayloadBytes+1) != 0 }

// announceLeafMaxPayload announces the payload limit of this server's leaf port, if it has one, to all servers.
func (b *ClientBus) announceLeafMaxPayload() error {
	if b.cfg.Doors.Leaf == "" {
		return nil
	}
	nc, err := b.Internal()
	if err != nil {
		return err
	}
	return leafs.AnnouncePayload(nc, b.cfg.Doors.LeafMaxPayload)
}

// LeafMaxPayload returns the size of the largest message, headers included, that may be sent
// over a leaf link.
func (b *ClientBus) LeafMaxPayload() int {
	return cmp.Or(b.LeafLimitBelow(api.MaxPayloadBytes+1), DefaultLeafMaxPayload)
}

// ReplyLimit returns the size of the largest reply to a principal's request, headers included.
func (b *ClientBus) ReplyLimit(principal string, h nats.Header) int {
	limit := api.ReplyMaxBytes(h)
	if ViaLeaf(principal, h) {
		limit = min(limit, b.LeafMaxPayload())
	}
	return limit
}

// LargeReplyLimit is like ReplyLimit, for a reply with values above api.MaxRequestBytes. For a request over a leaf link, it
// equals ReplyLimit.
func (b *ClientBus) LargeReplyLimit(principal string, h nats.Header) int {
	if ViaLeaf(principal, h) {
		return b.ReplyLimit(principal, h)
	}
	return api.LargeReplyMaxBytes(h)
}
