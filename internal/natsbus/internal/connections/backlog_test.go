package connections

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// fakeConnection is a subscriber whose backlog the test sets.
type fakeConnection struct {
	net.TCPConn
	id                 uint64
	inServer, inSocket int64
	readsAllAt         time.Time // zero if it never reads
	closing            time.Duration
	closed             bool
}

func (c *fakeConnection) Close() error {
	time.Sleep(c.closing)
	c.closed = true
	return nil
}

func (c *fakeConnection) unread() (inServer, inSocket int64) {
	if !c.readsAllAt.IsZero() && !time.Now().Before(c.readsAllAt) {
		return 0, 0
	}
	return c.inServer, c.inSocket
}

func fakeBacklog(clients, links []*fakeConnection) *backlog {
	subscribers := func(connections []*fakeConnection) (all []*subscriber) {
		for _, c := range connections {
			all = append(all, &subscriber{id: c.id, socket: c, unread: c.unread})
		}
		return all
	}
	return &backlog{clients: subscribers(clients), links: subscribers(links), warn: func(string, ...any) {}}
}

func TestWhichSubscribersAreClosed(t *testing.T) {
	const limit = 200
	for name, c := range map[string]struct {
		clients, links []*fakeConnection
		want           []uint64
	}{
		"none within the limit": {clients: []*fakeConnection{{id: 1, inServer: 150, inSocket: 50}}},
		"the largest client": {
			clients: []*fakeConnection{{id: 1, inServer: 140}, {id: 2, inServer: 40}, {id: 3, inServer: 60}}, want: []uint64{1},
		},
		"a client and not a larger link": {
			clients: []*fakeConnection{{id: 1, inServer: 60}, {id: 2, inServer: 60}},
			links:   []*fakeConnection{{id: 3, inServer: 90}}, want: []uint64{2},
		},
		"a link and no client": {
			clients: []*fakeConnection{{id: 1, inServer: 80}},
			links:   []*fakeConnection{{id: 2, inServer: 180}, {id: 3, inServer: 10}}, want: []uint64{2},
		},
		"not the oldest, whose transfer has filled its socket": {
			clients: []*fakeConnection{{id: 4, inServer: 60}, {id: 3, inServer: 60}, {id: 2, inServer: 60}, {id: 1, inServer: 61, inSocket: 30}},
			want:    []uint64{4, 3, 2},
		},
		"not a new one that has read nearly everything": {
			clients: []*fakeConnection{{id: 1, inSocket: 100}, {id: 2, inSocket: 100}, {id: 3, inServer: 1}, {id: 4}}, want: []uint64{1, 2},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(*testing.T) { fakeBacklog(c.clients, c.links).reduce(limit) }) // it waits for the goroutines
			var closed []uint64
			for _, conn := range append(c.clients, c.links...) {
				if conn.closed {
					closed = append(closed, conn.id)
				}
			}
			must.DeepEqual(t, closed, c.want)
		})
	}
}

// An event is still being delivered while subscribers are closed, so the next measurement must not wait for that.
func TestReduceDoesNotWaitForSockets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, began := &fakeConnection{inServer: 101, closing: time.Second}, time.Now()
		fakeBacklog([]*fakeConnection{conn}, nil).reduce(100)
		must.Equal(t, time.Since(began), 0)
		time.Sleep(conn.closing)
		synctest.Wait()
		must.Equal(t, conn.closed, true)
	})
}

// Each event overfills the backlog of a subscriber that then needs some time to read it. The clock is virtual.
func TestEventsWaitUntilTheyAreTwoSecondsLate(t *testing.T) {
	const ms = time.Millisecond
	type event struct{ idleBefore, reading time.Duration }
	for name, c := range map[string]struct {
		events []event
		waited time.Duration // in total
		closed bool
	}{
		"a prompt subscriber":           {events: []event{{0, 1900 * ms}}, waited: 1900 * ms},
		"a slow subscriber":             {events: []event{{0, time.Hour}}, waited: lateMax, closed: true},
		"a second event a minute later": {events: []event{{0, 1900 * ms}, {time.Minute, 1900 * ms}}, waited: 3800 * ms},
		"idle time cannot be saved up":  {events: []event{{time.Hour, time.Hour}}, waited: lateMax, closed: true},
		"just in time, again and again": {events: []event{{0, 900 * ms}, {100 * ms, 900 * ms}, {100 * ms, 900 * ms}}, waited: 2200 * ms, closed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table, conn := &Table{BacklogMax: 100}, &fakeConnection{inServer: 101}
				began := time.Now()
				for _, e := range c.events {
					conn.readsAllAt = time.Now().Add(e.reading)
					table.awaitRoom(fakeBacklog([]*fakeConnection{conn}, nil), e.idleBefore)
				}
				must.Equal(t, time.Since(began), c.waited)
				synctest.Wait()
				must.Equal(t, conn.closed, c.closed)
			})
		})
	}
}
