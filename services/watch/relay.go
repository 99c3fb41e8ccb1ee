package watch

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// relayedMax bounds, for each subject, the relayed requests that wait for the leader's answer.
const relayedMax = 64

// relayToLeader forwards a node's requests for the leader's id floor and users (see package stamp) if that node has no route to
// the leader. It does so until the bus closes. The clients of such a node still get events and history from the fan-out, so the
// node must learn whose credentials have changed.
func relayToLeader(bus *natsbus.ClientBus) error {
	nc, err := bus.Internal()
	if err != nil {
		return err
	}
	for _, subject := range []string{stamp.SubjectFloor, stamp.SubjectUsers} {
		slots, limit := make(chan struct{}, relayedMax), new(follow.AdaptiveTimeout)
		_, err := nc.QueueSubscribe(stamp.ViaFanOut+subject, "fanouts", func(m *nats.Msg) {
			select {
			case slots <- struct{}{}:
				go func() {
					defer func() { <-slots }()
					relay(nc, subject, m, limit)
				}()
			default: // the node asks again
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// relay forwards a node's request to the leader, and answers with the leader's reply, or with "no responders". If that fails, the
// node asks again.
func relay(nc *nats.Conn, subject string, m *nats.Msg, limit *follow.AdaptiveTimeout) {
	ctx, done := limit.Apply(context.Background(), follow.Timeout)
	defer done()
	switch reply, err := nc.RequestWithContext(ctx, subject, m.Data); {
	case err == nil:
		_ = m.Respond(reply.Data)
	case errors.Is(err, nats.ErrNoResponders):
		_ = m.RespondMsg(&nats.Msg{Header: nats.Header{"Status": {"503"}}})
	}
}
