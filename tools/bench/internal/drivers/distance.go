package drivers

import "github.com/kvorum/kvorum/tools/bench/internal/relay"

// Distant is a system whose servers can reach each other through a relay, from its next start on.
// With nil, they connect directly.
type Distant interface{ Through(*relay.Relay) }

func (k *Kvorum) Through(r *relay.Relay) { k.relay = r }

func (e *Etcd) Through(r *relay.Relay) { e.relay = r }
