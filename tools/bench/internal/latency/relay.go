// Package latency simulates the network between the servers of a cluster on one machine.
package latency

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// relayIP is where the relay listens, on the ports that the servers have on 127.0.0.1. It also connects
// from there, so a server that derives another's address from a connection finds the relay.
var relayIP = net.IPv4(127, 0, 0, 2)

// Relay is a TCP proxy that delays or drops the traffic between zones. Each node of a cluster is in a
// zone of its own, and zones are numbered like the nodes, from 0. Traffic within a zone is not delayed.
//
// The relay needs no privileges. One goroutine serves all connections with epoll, which costs far fewer
// context switches than Go's network poller.
type Relay struct {
	oneWay  time.Duration // the delay between zones
	epoll   int           // an event has the socket to read in Fd, and its counterpart in Pad
	closing atomic.Bool
	closed  chan struct{}

	mu        sync.Mutex
	listeners map[int]net.Listener // by port
	residents []resident
	links     map[int]link // by socket; both sockets of a connection have the same link
	isolated  map[int]bool // by zone
	parked    []int        // sockets that are no longer read, because their link is cut
}

// chunk is data that was read from one socket and is due at another. If data is nil, both sockets are to be closed.
type chunk struct {
	from, to int
	data     []byte
	due      time.Time
}

const (
	relayChunkBytes = 64 << 10
	// relayIdle is how often an idle relay checks whether it is closed.
	relayIdle = 100 * time.Millisecond
	// timerSlack is how late the kernel ends a wait.
	timerSlack = 50 * time.Microsecond
)

// New starts a relay with the given round-trip time between any two zones.
func New(roundTrip time.Duration) (*Relay, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("start the relay: %w", err)
	}
	r := &Relay{oneWay: roundTrip / 2, epoll: epoll, closed: make(chan struct{}), listeners: map[int]net.Listener{}, links: map[int]link{}, isolated: map[int]bool{}}
	if _, err := r.wait(0); err != nil {
		return nil, errors.Join(fmt.Errorf("the relay needs Linux 5.11: %w", err), unix.Close(epoll))
	}
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1) // see wait
	go r.run()
	return r, nil
}

// Front returns the addresses at which other servers reach the given listeners, the i-th of which is in
// zone i. A nil relay returns the addresses unchanged.
func (r *Relay) Front(addresses []string) (fronts []string, err error) {
	if r == nil {
		return addresses, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for zone, address := range addresses {
		to, err := net.ResolveTCPAddr("tcp", address)
		if err != nil {
			return nil, err
		}
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: relayIP, Port: to.Port})
		if err != nil {
			return nil, err
		}
		r.listeners[to.Port] = l
		fronts = append(fronts, l.Addr().String())
		go r.accept(l, to, zone)
	}
	return fronts, nil
}

func (r *Relay) accept(l *net.TCPListener, to *net.TCPAddr, zone int) {
	for {
		client, err := l.AcceptTCP()
		if err != nil {
			return
		}
		zones := link{from: r.zoneOf(client), to: zone}
		server, err := net.DialTCP("tcp", &net.TCPAddr{IP: relayIP}, to)
		if err == nil { // otherwise the server has not started yet, and the client will try again
			r.join(detach(client), detach(server), zones)
			server.Close()
		}
		client.Close()
	}
}

// detach returns a blocking copy of a connection's socket.
func detach(c *net.TCPConn) (socket int) {
	raw, err := c.SyscallConn()
	mustRelay(err)
	mustRelay(raw.Control(func(fd uintptr) { socket, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) }))
	mustRelay(errors.Join(err, unix.SetNonblock(socket, false)))
	return socket
}

// mustRelay ends the program: a relay without file descriptors would distort the results.
func mustRelay(err error) {
	if err != nil {
		panic(fmt.Errorf("relay: %w", err))
	}
}

func (r *Relay) join(a, b int, zones link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.links[a], r.links[b] = zones, zones
	for _, e := range []unix.EpollEvent{{Fd: int32(a), Pad: int32(b)}, {Fd: int32(b), Pad: int32(a)}} {
		e.Events = unix.EPOLLIN
		mustRelay(unix.EpollCtl(r.epoll, unix.EPOLL_CTL_ADD, int(e.Fd), &e))
	}
}

func (r *Relay) run() {
	defer close(r.closed)
	var queue []chunk // by due time, as all have the same delay
	buf := make([]byte, relayChunkBytes)
	for {
		timeout := relayIdle
		if len(queue) > 0 {
			timeout = time.Until(queue[0].due) - timerSlack
		}
		if timeout <= 0 {
			queue[0].deliver()
			queue[0], queue = chunk{}, queue[1:]
			continue
		}
		e, err := r.wait(timeout)
		mustRelay(err)
		if e.Events != 0 {
			queue = r.receive(queue, int(e.Fd), int(e.Pad), buf)
		} else if len(queue) == 0 && r.closing.Load() {
			return
		}
	}
}

// wait returns the next event, if there is one in time. As a raw system call it keeps its processor,
// so that the scheduler does not pass that between threads for each message.
func (r *Relay) wait(timeout time.Duration) (e unix.EpollEvent, err error) {
	t := unix.NsecToTimespec(int64(timeout))
	_, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT2, uintptr(r.epoll), uintptr(unsafe.Pointer(&e)), 1, uintptr(unsafe.Pointer(&t)), 0, 0)
	if errno != 0 && errno != unix.EINTR {
		return e, errno
	}
	return e, nil
}

// receive handles a readable socket. It returns the queue, to which it appends data that must be delayed.
func (r *Relay) receive(queue []chunk, from, to int, buf []byte) []chunk {
	zones, cut := r.linkOf(from)
	switch {
	case cut:
		r.park(from)
	case zones.from == zones.to:
		r.read(from, to, buf).deliver()
	default:
		queue = append(queue, r.read(from, to, buf))
	}
	return queue
}

// read reads what a socket has received. If its peer has closed it, both sockets leave the epoll set.
func (r *Relay) read(from, to int, buf []byte) chunk {
	c := chunk{from: from, to: to, due: time.Now().Add(r.oneWay)}
	if n, _ := unix.Read(from, buf); n > 0 {
		c.data = bytes.Clone(buf[:n])
		return c
	}
	r.mu.Lock() // join has added both
	defer r.mu.Unlock()
	mustRelay(errors.Join(unix.EpollCtl(r.epoll, unix.EPOLL_CTL_DEL, from, nil), unix.EpollCtl(r.epoll, unix.EPOLL_CTL_DEL, to, nil)))
	return c
}

func (c chunk) deliver() {
	if c.data == nil {
		mustRelay(errors.Join(unix.Close(c.from), unix.Close(c.to)))
	}
	for data := c.data; len(data) > 0; {
		n, err := unix.Write(c.to, data)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return // the next read fails too
		}
		data = data[max(n, 0):]
	}
}

// Close is called when the servers have stopped, which ends their connections.
func (r *Relay) Close() {
	if r == nil {
		return
	}
	r.mu.Lock()
	for _, l := range r.listeners {
		l.Close()
	}
	r.mu.Unlock()
	r.closing.Store(true)
	<-r.closed
	for _, socket := range r.parked {
		mustRelay(unix.Close(socket))
	}
	mustRelay(unix.Close(r.epoll))
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) - 1)
}
