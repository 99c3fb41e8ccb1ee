package routing

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/internal/natsbus"
)

// oneClient records the floors under which its connection was closed.
type oneClient struct {
	stamper *Stamper
	closed  []uint64
}

func (*oneClient) Connections() []natsbus.Connection { return []natsbus.Connection{{ID: 1}} }
func (c *oneClient) Disconnect(uint64)               { c.closed = append(c.closed, c.stamper.Stamp().Floor) }

// Connections are closed before a floor replaces one that has expired, even the one that the node has started with.
func TestExpiredFloorClosesConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Stamper{Log: slog.New(slog.DiscardHandler), Changed: func() {}, LeaderHas: func(uint64) {}}
		c := &oneClient{stamper: s}
		s.Clients = c
		s.Recovered(1)
		for _, r := range []floorReply{{Floor: 20, Oldest: 2}, {Floor: 30, Oldest: 20}, {Floor: 25, Oldest: 10}, {Floor: 50, Oldest: 31}} {
			s.take(r)
		}
		if !slices.Equal(c.closed, []uint64{1, 30}) || s.Stamp().Floor != 50 {
			t.Errorf("the connection was closed under the floors %v, and the stamp is %v", c.closed, s.Stamp())
		}
	})
}
