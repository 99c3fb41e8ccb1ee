package drivers

import "github.com/kvorum/kvorum/tools/bench/internal/relay"

// Distant is a system whose servers can communicate through a relay. Through takes effect at the next start.
// With a nil relay, the servers connect to each other directly.
type Distant interface{ Through(*relay.Relay) }

func (k *Kvorum) Through(r *relay.Relay) { k.relay = r }

func (e *Etcd) Through(r *relay.Relay) { e.relay = r }

// Zoned is the name of Kvorum with one fan-out in the zone of each node. Zones exist only behind a relay.
const Zoned = "kvorum-zones"

type zoned struct{ Kvorum }

func (z *zoned) Name() string { return Zoned }

func (z *zoned) Has(k Kind) bool { return k == Put || k == Get || k == Watching }
