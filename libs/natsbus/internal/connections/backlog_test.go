package connections

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// fakeSocket has an empty send buffer.
type fakeSocket struct {
	net.TCPConn
	closed bool
}

func (s *fakeSocket) Close() error {
	s.closed = true
	return nil
}

func TestClientsAndLinksAreClosedForTheirOwnBacklog(t *testing.T) {
	for name, c := range map[string]struct {
		clients, links []int64
		want           int64 // the bytes that are closed
	}{
		"the largest client": {[]int64{0, 70, 20, 30}, nil, 70},
		"not a larger link":  {[]int64{20, 20, 20, 20}, []int64{45}, 40},
		"only the link":      {[]int64{1, 40}, []int64{5, 90}, 90},
	} {
		synctest.Test(t, func(t *testing.T) {
			sockets := map[*fakeSocket]int64{}
			stuck := func(backlogs []int64) (all []*subscriber) {
				for _, bytes := range backlogs {
					s := new(fakeSocket)
					sockets[s] = bytes
					all = append(all, &subscriber{socket: s, queued: func() int64 { return bytes }, acknowledged: func() int64 { return 0 }})
				}
				return all
			}
			(&backlog{limit: 100, clients: stuck(c.clients), links: stuck(c.links)}).reduce()
			var closed int64
			for s, bytes := range sockets {
				if s.closed {
					closed += bytes
				}
			}
			if closed != c.want {
				t.Errorf("%s: %d bytes were closed, want %d", name, closed, c.want)
			}
		})
	}
}

func TestWaitForTheBacklog(t *testing.T) {
	const mib, limit = 1 << 20, 256 << 20
	for name, c := range map[string]struct {
		reads, gets  int64 // bytes per second
		closedBefore int
		closed       bool
		within       time.Duration
	}{
		"a fast link":               {reads: 200 * mib, within: drainPeriod},
		"a narrow link":             {reads: 10 * mib, within: 7 * time.Second},
		"a slow reader":             {reads: 4 * mib, closed: true, within: drainPeriod + shortDrainPeriod},
		"a stalled one":             {closed: true, within: drainPeriod + shortDrainPeriod},
		"further stalled ones":      {closedBefore: 1, closed: true, within: 2 * shortDrainPeriod},
		"a narrow link after those": {reads: 10 * mib, closedBefore: 1, within: 7 * time.Second},
		"copies that keep arriving": {gets: 1000 * mib, closed: true, within: drainPeriod / 3},
		"a flood of replies":        {reads: 128 * mib, gets: 128 * mib, closed: true, within: 4 * drainPeriod},
	} {
		synctest.Test(t, func(t *testing.T) {
			socket, began := new(fakeSocket), time.Now()
			soFar := func(rate int64) int64 { return rate * time.Since(began).Milliseconds() / 1000 }
			s := &subscriber{socket: socket, acknowledged: func() int64 { return soFar(c.reads) }}
			// The server counts only complete writes.
			s.queued = func() int64 { return limit + soFar(c.gets) - soFar(c.reads)/(limit/4)*(limit/4) }
			(&backlog{limit: limit, closed: c.closedBefore, clients: []*subscriber{s}}).reduce()
			if socket.closed != c.closed || time.Since(began) > c.within {
				t.Errorf("%s: closed: %t, after %v of virtual time", name, socket.closed, time.Since(began))
			}
			if !socket.closed && s.queued() > limit/4*3 {
				t.Errorf("%s: the wait has ended with a backlog of %d MiB", name, s.queued()/mib)
			}
		})
	}
}
