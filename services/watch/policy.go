package watch

import (
	"context"

	"github.com/kvorum/kvorum/internal/programs/policy"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// announcePolicy tells the nodes which certificates the fan-out accepts on its routes, until ctx ends.
func announcePolicy(ctx context.Context, cfg Config, bus *natsbus.ClientBus) {
	if cfg.Certs == nil {
		return
	}
	nc, err := bus.Internal()
	if err != nil {
		return // the replica cannot connect either, and says so
	}
	defer nc.Close()
	policy.Announce(ctx, nc, func() *kvpb.Policy {
		p := policy.New(policy.FanOut, cfg.Name, nil)
		policy.SetTrust(p, cfg.Certs.Trust())
		return p
	})
}
