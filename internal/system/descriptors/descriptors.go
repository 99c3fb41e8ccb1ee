// Package descriptors keeps client connections from taking the file descriptors that a node's store needs.
//
// The store has an open file for each of Badger's tables, so no fixed number of descriptors is enough for it. A node also has
// several listeners, so no listener can count all connections. But a new file always gets the lowest free descriptor, so the
// number of a new connection's descriptor shows how many descriptors can still be free. Refusing connections with high numbers
// leaves the highest descriptors to the store.
package descriptors

import (
	"log/slog"
	"math"
	"net"
	"syscall"
	"time"
)

// A sixteenth of the open file limit, but at most keptMax descriptors, is kept for the store.
const (
	keptPart = 16
	keptMax  = 4096
)

// Free returns in free an upper bound for the file descriptors that remain for clients after conn was accepted. free is negative
// if conn took a descriptor that is kept for the store, and math.MaxInt32 if conn has no descriptor. reserve is how many of the
// clients' descriptors are set aside for clients that have few connections.
func Free(conn net.Conn) (free, reserve int) {
	var limit syscall.Rlimit
	fd, ok := number(conn)
	if !ok || syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32, 0
	}
	files := int(min(limit.Cur, math.MaxInt32))
	kept := min(files/keptPart, keptMax)
	return files - kept - fd - 1, kept
}

func number(conn net.Conn) (fd int, ok bool) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return 0, false
	}
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(n uintptr) { fd = int(n) })
	}
	return fd, err == nil
}

// Limit returns a listener that closes a new connection if fewer descriptors remain than the reserve that Free returns. It logs
// such refusals once a minute. Only one goroutine may call its Accept.
func Limit(l net.Listener, log *slog.Logger) net.Listener { return &listener{Listener: l, log: log} }

type listener struct {
	net.Listener
	log    *slog.Logger
	logged time.Time
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if free, reserve := Free(conn); free >= reserve {
			return conn, nil
		}
		if time.Since(l.logged) >= time.Minute {
			l.logged = time.Now()
			l.log.Warn("refusing connections near the open file limit: find leaked ones with kvorum clients, or raise the limit",
				"address", l.Addr().String(), "remote", conn.RemoteAddr().String())
		}
		conn.Close()
	}
}
