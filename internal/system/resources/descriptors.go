package resources

import (
	"log/slog"
	"math"
	"net"
	"syscall"
	"time"
)

// A sixteenth of the open file limit, but at most descriptorsKeptMax descriptors, is kept for the store.
const (
	descriptorsKeptPart = 16
	descriptorsKeptMax  = 4096
)

// FreeDescriptors returns in free an upper bound for the file descriptors that remain for clients after conn was accepted. free is
// negative if conn took a descriptor that is kept for the store, and math.MaxInt32 if conn has no descriptor. reserve is how many
// of the clients' descriptors are set aside for clients that have few connections.
func FreeDescriptors(conn net.Conn) (free, reserve int) {
	var limit syscall.Rlimit
	fd, ok := descriptorOf(conn)
	if !ok || syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32, 0
	}
	files := int(min(limit.Cur, math.MaxInt32))
	kept := min(files/descriptorsKeptPart, descriptorsKeptMax)
	return files - kept - fd - 1, kept
}

func descriptorOf(conn net.Conn) (fd int, ok bool) {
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

// LimitListener returns a listener that closes a new connection if fewer descriptors remain than the reserve that FreeDescriptors
// returns. It logs such refusals once a minute. Only one goroutine may call its Accept.
func LimitListener(l net.Listener, log *slog.Logger) net.Listener {
	return &limitedListener{Listener: l, log: log}
}

type limitedListener struct {
	net.Listener
	log    *slog.Logger
	logged time.Time
}

func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if free, reserve := FreeDescriptors(conn); free >= reserve {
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
