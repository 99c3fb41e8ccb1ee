package watch

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// announcePolicy tells the nodes which certificates the fan-out accepts on its routes, until ctx ends.
func announcePolicy(ctx context.Context, cfg Config, bus *natsbus.ClientBus) {
	if cfg.Certs == nil {
		return
	}
	nc, err := bus.Internal()
	if err != nil {
		return // the replica cannot connect either, and reports the error
	}
	defer nc.Close()
	if err := mergeRevocations(ctx, cfg, nc); err != nil {
		return // the connection is closed
	}
	policy.Announce(ctx, nc, func() *kvpb.Policy {
		p := policy.New(policy.FanOut, cfg.Name, nil)
		policy.SetTrust(p, cfg.Certs.Trust())
		return p
	})
}

// mergeRevocations fetches the certificate revocation lists of each node when the node first announces itself. Asking a single
// node is not enough, because that may be the node whose certificate is revoked.
func mergeRevocations(ctx context.Context, cfg Config, nc *nats.Conn) error {
	merged := map[string]bool{}
	_, err := nc.Subscribe(policy.Subject, func(m *nats.Msg) {
		p := new(kvpb.Policy)
		if proto.Unmarshal(m.Data, p) != nil || p.Kind != policy.Node || merged[p.Name] {
			return
		}
		err := policy.FetchRevocations(cfg.Certs, func(ask *kvpb.RevocationsPage) (*kvpb.RevocationsPage, error) {
			ctx, cancel := context.WithTimeout(ctx, policy.Interval)
			defer cancel()
			body, _ := proto.Marshal(ask) // cannot fail: its only string was decoded from protobuf
			reply, err := nc.RequestWithContext(ctx, policy.RevocationsSubject(p.Name), body)
			if err != nil {
				return nil, err
			}
			page := new(kvpb.RevocationsPage)
			return page, proto.Unmarshal(reply.Data, page)
		})
		if err != nil && !errors.Is(err, nats.ErrNoResponders) && ctx.Err() == nil { // a node that has just stopped does not respond
			cfg.Logger.Warn("cannot read a node's revocation lists: retrying", "node", p.Name, "error", err)
		}
		merged[p.Name] = err == nil // after an error, the node's next announcement causes a retry
	})
	return err
}
