package subscribers

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/grant"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/services/node/internal/followers"
)

// This file is for clusters with a node or fan-out of 0.6.0 or earlier. One fan-out then broadcasts events to all nodes, under a
// grant of the leader. The node's position follows that broadcast, so that a later stream does not repeat it.

// subjectBroadcast carries the position up to which events have been broadcast, as text.
const subjectBroadcast = "delivery.broadcast"

// AnnounceBroadcast tells all nodes how far the holder of the grant has published. The leader calls it.
func (d *Delivery) AnnounceBroadcast(through api.Position) {
	_ = d.conn.Publish(subjectBroadcast, []byte(through.String())) // the next renewal repeats it
}

func (d *Delivery) onBroadcast(m *nats.Msg) {
	if through, err := api.ParsePosition(string(m.Data)); err == nil {
		d.update(func(now fanout.Instant) {
			d.rules.Skip(through, now+fanout.Instant(grant.Period))
			d.broadcastAt = time.Now()
		})
	}
}

// ReplacesBroadcast reports whether all nodes can get streams, so that no fan-out may broadcast.
func (d *Delivery) ReplacesBroadcast() bool {
	return d.State().Roster.GetVersion() >= roster.Version8 && d.FanOut() != ""
}

// mayBeBroadcast reports whether events may arrive without a stream. d.mu is locked.
func (d *Delivery) mayBeBroadcast() bool {
	return d.State().Roster.GetVersion() < roster.Version8 || time.Since(d.broadcastAt) < followers.SilenceMax
}
