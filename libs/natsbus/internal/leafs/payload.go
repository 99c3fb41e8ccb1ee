package leafs

import (
	"cmp"
	"strconv"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
)

// A NATS server closes a leaf link that brings it a message above its max_payload, and the
// handshake does not tell that limit. So it is a setting of the nodes with a leaf port. Each
// announces it by subscribing to a subject of the internal account: that reaches every server of
// the bus, and ends with the node.
const (
	// DefaultMaxPayload is NATS's default max_payload.
	DefaultMaxPayload = 1 << 20
	// PayloadStep is the smallest limit. Others are rounded down to a multiple of it.
	PayloadStep = 64 << 10
	// InboundBytesMax bounds a message from a leaf node. It is above the limit for clients,
	// because imports add headers and hubs may allow more: such requests get too_large.
	InboundBytesMax = 32 << 20
)

// payloadSubjects are the subjects that announce one step, two steps, and so on.
var payloadSubjects = func() (subjects []string) {
	for limit := PayloadStep; limit <= api.MaxPayloadBytes; limit += PayloadStep {
		subjects = append(subjects, "leaf-max-payload."+strconv.Itoa(limit))
	}
	return subjects
}()

// AnnouncePayload tells all servers this one's limit, on a connection to the internal account. 0 is DefaultMaxPayload.
func AnnouncePayload(nc *nats.Conn, maxPayload int) error {
	limit := min(cmp.Or(maxPayload, DefaultMaxPayload), api.MaxPayloadBytes)
	if _, err := nc.Subscribe(payloadSubjects[limit/PayloadStep-1], func(*nats.Msg) {}); err != nil {
		return err
	}
	return nc.Flush()
}

// LimitBelow returns the smallest limit of any node's leaf port if a message of this size,
// headers included, exceeds it. Otherwise it returns 0.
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
