package leafs

import (
	"cmp"
	"strconv"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/api"
)

// A NATS server closes a leaf link on which it receives a message above its max_payload, and the handshake does not reveal that
// limit. So the limit is a setting of the nodes that have a leaf port. Each node announces its setting by subscribing to a
// subject in the internal account. The subscription reaches every server of the bus, and disappears when the node stops.
const (
	// DefaultMaxPayload is NATS's default max_payload.
	DefaultMaxPayload = 1 << 20
	// PayloadStep is the smallest payload limit that a node can announce. Larger limits are rounded down to a multiple of it.
	PayloadStep = 64 << 10
	// InboundBytesMax bounds a message from a leaf node. It is above the limit for clients, because account imports add headers,
	// and the other NATS server may allow larger messages. A request between the two limits gets a too_large error.
	InboundBytesMax = 32 << 20
)

// payloadSubjects are the subjects that announce the limits PayloadStep, 2*PayloadStep, and so on.
var payloadSubjects = func() (subjects []string) {
	for limit := PayloadStep; limit <= api.MaxPayloadBytes; limit += PayloadStep {
		subjects = append(subjects, "leaf-max-payload."+strconv.Itoa(limit))
	}
	return subjects
}()

// AnnouncePayload announces this server's payload limit to all servers. nc must be connected to the internal account. 0 means
// DefaultMaxPayload.
func AnnouncePayload(nc *nats.Conn, maxPayload int) error {
	limit := min(cmp.Or(maxPayload, DefaultMaxPayload), api.MaxPayloadBytes)
	if _, err := nc.Subscribe(payloadSubjects[limit/PayloadStep-1], func(*nats.Msg) {}); err != nil {
		return err
	}
	return nc.Flush()
}

// LimitBelow checks a message size, including headers, against the smallest payload limit of any node's leaf port. It returns
// that limit if the size exceeds it, and otherwise 0.
func LimitBelow(srv *server.Server, size int) int {
	if size <= PayloadStep {
		return 0
	}
	acc, err := srv.LookupAccount(accounts.Feed)
	if err != nil {
		return 0 // the server has stopped
	}
	for i, subject := range payloadSubjects[:min((size-1)/PayloadStep, len(payloadSubjects))] {
		if acc.SubscriptionInterest(subject) {
			return (i + 1) * PayloadStep
		}
	}
	return 0
}
