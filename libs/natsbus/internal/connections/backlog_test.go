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
					all = append(all, &subscriber{socket: s, queued: func() int64 { return bytes }})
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

func TestSubscriberThatReadsInTimeIsNotClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, readAt := new(fakeSocket), time.Now().Add(drainWithin/2)
		queued := func() int64 {
			if time.Now().Before(readAt) {
				return 200
			}
			return 75
		}
		b := &backlog{limit: 100, clients: []*subscriber{{socket: s, queued: queued}}}
		b.measure()
		b.reduce()
		if s.closed || queued() > b.limit {
			t.Errorf("closed: %t, with a backlog of %d", s.closed, queued())
		}
	})
}
