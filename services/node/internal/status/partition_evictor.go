package status

import (
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
)

const (
	// firstGrace is how long a client that connects during a partition may stay connected. That is enough for one request to be
	// answered, even if only with the error no_leader.
	firstGrace = int(3 * time.Second / partitionTick)
	// A client that reconnects after it was disconnected has probably found no better node. Each time, it may stay connected
	// graceFactor times as long as before, up to maxGrace.
	graceFactor = 4
	maxGrace    = int(time.Minute / partitionTick)
	// backlogGrace is how much longer a connection may stay open while its writes without a reply subject are queued
	// (natsbus.Connection.Backlogged). That is about as long as those writes wait for a leader.
	backlogGrace = int(30 * time.Second / partitionTick)
	// scanTicks is the interval at which connections are listed.
	scanTicks = int(time.Second / partitionTick)
)

// clientServer is the node's NATS server for clients.
type clientServer interface {
	Connections() []natsbus.Connection
	Disconnect(id uint64)
	NotifyLameDuck(id uint64)
}

// clientEvictor makes clients try other nodes during one partition. The zero value is ready for use.
type clientEvictor struct {
	now     int
	stays   map[uint64]gracePeriod       // by connection
	evicted map[clientOrigin]gracePeriod // each client's last grace period, remembered for maxGrace
}

// clientOrigin identifies a client across connections by its host and connection name, which is the best that a server can do.
type clientOrigin struct{ host, name string }

// gracePeriod is the number of ticks for which a connection may stay open, and the tick at which that period ends.
type gracePeriod struct{ grace, end int }

// Evict disconnects all clients when it is first called. Later calls disconnect the clients whose grace period is over. Clients
// that fail over by themselves (api.SelfFailover) only get a lame duck notification.
func (e *clientEvictor) Evict(s clientServer) {
	if e.now%scanTicks == 0 {
		e.scan(s)
	}
	e.now++
}

func (e *clientEvictor) scan(s clientServer) {
	stays, evicted := map[uint64]gracePeriod{}, map[clientOrigin]gracePeriod{}
	for from, last := range e.evicted {
		if e.now-last.end < maxGrace {
			evicted[from] = last
		}
	}
	for _, c := range s.Connections() {
		from := clientOrigin{c.Host, c.Name}
		st, known := e.stays[c.ID]
		if !known {
			st.grace = min(max(firstGrace, e.evicted[from].grace*graceFactor), maxGrace)
			if e.now > 0 {
				st.end = e.now + st.grace
			}
		}
		switch {
		case strings.HasSuffix(c.Name, api.SelfFailover):
			s.NotifyLameDuck(c.ID)
		case e.now >= st.end && (!c.Backlogged || e.now >= st.end+backlogGrace):
			s.Disconnect(c.ID)
			evicted[from] = st
		default:
			stays[c.ID] = st
		}
	}
	e.stays, e.evicted = stays, evicted
}
