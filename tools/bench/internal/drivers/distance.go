package drivers

import (
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/latency"
)

// Distant is a system whose servers can communicate through a relay. Through takes effect at the next start.
// With a nil relay, the servers connect to each other directly.
type Distant interface{ Through(*latency.Relay) }

func (k *Kvorum) Through(r *latency.Relay) { k.relay = r }

func (e *Etcd) Through(r *latency.Relay) { e.relay = r }

// Zoned is the name of Kvorum with one fan-out in the zone of each node. Zones exist only behind a relay.
const Zoned = "kvorum-zones"

// HandoverTime is how long after the first watch the fan-out in the leader's zone has become the publisher. Fan-outs
// are idle without a watcher, and any of them may wake first. The time covers the hold-down of 5 s, a standby's next
// request to the leader, and the handover.
const HandoverTime = 8 * time.Second

type zoned struct{ Kvorum }

func (z *zoned) Name() string { return Zoned }

func (z *zoned) Has(k Kind) bool { return k == Put || k == Get || k == Watching }
