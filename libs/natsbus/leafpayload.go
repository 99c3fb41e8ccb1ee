package natsbus

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
)

// A NATS server closes a leaf link that brings it a message above its max_payload, and the
// handshake does not tell that limit. So it is a setting of the nodes with a leaf port. Each
// announces it by subscribing to a subject of the internal account: that reaches every server of
// the bus, and ends with the node.
const (
	// DefaultLeafMaxPayload is NATS's default max_payload.
	DefaultLeafMaxPayload = 1 << 20
	// leafPayloadStep is the smallest limit. Others are rounded down to a multiple of it.
	leafPayloadStep = 64 << 10
	// leafInboundBytesMax bounds a message from a leaf node. It is above the limit for clients,
	// because imports add headers and hubs may allow more: such requests get too_large.
	leafInboundBytesMax = 32 << 20
)

// payloadSubjects are the subjects that announce one step, two steps, and so on.
var payloadSubjects = func() (subjects []string) {
	for limit := leafPayloadStep; limit <= api.MaxPayloadBytes; limit += leafPayloadStep {
		subjects = append(subjects, "leaf-max-payload."+strconv.Itoa(limit))
	}
	return subjects
}()

// CheckLeafMaxPayload validates LeafMaxPayload.
func (d *Doors) CheckLeafMaxPayload() error {
	if d.LeafMaxPayload != 0 && d.LeafMaxPayload < leafPayloadStep {
		return fmt.Errorf("%d bytes is too small: want at least 64KiB", d.LeafMaxPayload)
	}
	return nil
}

// announceLeafMaxPayload tells all servers this one's limit, if it has a leaf port.
func (b *ClientBus) announceLeafMaxPayload() error {
	if b.cfg.Doors.Leaf == "" {
		return nil
	}
	nc, err := b.Internal()
	if err != nil {
		return err
	}
	limit := min(cmp.Or(b.cfg.Doors.LeafMaxPayload, DefaultLeafMaxPayload), api.MaxPayloadBytes)
	if _, err := nc.Subscribe(payloadSubjects[limit/leafPayloadStep-1], func(*nats.Msg) {}); err != nil {
		return err
	}
	return nc.Flush()
}

// LeafLimitBelow returns the smallest limit of any node's leaf port if a message of this size,
// headers included, exceeds it. Otherwise it returns 0.
func (b *ClientBus) LeafLimitBelow(size int) int {
	if size <= leafPayloadStep {
		return 0
	}
	acc, err := b.server.NATS.LookupAccount(accounts.Feed)
	if err != nil {
		return 0 // the server has stopped
	}
	for i, subject := range payloadSubjects[:min((size-1)/leafPayloadStep, len(payloadSubjects))] {
		if acc.SubscriptionInterest(subject) {
			return (i + 1) * leafPayloadStep
		}
	}
	return 0
}

// LeafMaxPayload returns the size of the largest message, headers included, that may be sent
// over a leaf link.
func (b *ClientBus) LeafMaxPayload() int {
	return cmp.Or(b.LeafLimitBelow(api.MaxPayloadBytes+1), DefaultLeafMaxPayload) // older nodes announce nothing
}

// ReplyLimit returns the size of the largest reply to a principal's request, headers included.
func (b *ClientBus) ReplyLimit(principal string, h nats.Header) int {
	limit := api.ReplyMaxBytes(h)
	if ViaLeaf(principal, h) {
		limit = min(limit, b.LeafMaxPayload())
	}
	return limit
}

// LargeReplyLimit is ReplyLimit for a reply with values above api.MaxRequestBytes. Leaf links
// carry no more for them.
func (b *ClientBus) LargeReplyLimit(principal string, h nats.Header) int {
	if ViaLeaf(principal, h) {
		return b.ReplyLimit(principal, h)
	}
	return api.LargeReplyMaxBytes(h)
}
