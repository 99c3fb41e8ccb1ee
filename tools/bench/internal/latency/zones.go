package latency

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// elsewhere is the zone of the processes that Locate was not told about. No listener is in it.
const elsewhere = -1

// link holds the zones of the process that opened a connection and of the listener that it reached.
type link struct{ from, to int }

// resident is a process in a known zone.
type resident struct {
	zone int
	pid  func() int
}

// Locate places a process in a zone, which then is the origin of the connections that the process opens.
// It must be called before the process starts, so pid is a function. A nil relay ignores the call.
func (r *Relay) Locate(zone int, pid func() int) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.residents = append(r.residents, resident{zone, pid})
}

// Isolate cuts a zone off from all others, until the relay is closed. As in a network partition, neither side
// receives data or learns that the other has closed a connection. Unlike in one, new connections are
// accepted, but they are just as silent.
func (r *Relay) Isolate(zone int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isolated[zone] = true
}

// linkOf returns the link of a socket, and whether it leads into or out of an isolated zone.
func (r *Relay) linkOf(socket int) (zones link, cut bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	zones = r.links[socket]
	return zones, zones.from != zones.to && (r.isolated[zones.from] || r.isolated[zones.to])
}

// park stops reading a socket, and leaves it open until the relay is closed.
func (r *Relay) park(socket int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	mustRelay(unix.EpollCtl(r.epoll, unix.EPOLL_CTL_DEL, socket, nil))
	r.parked = append(r.parked, socket)
}

// zoneOf returns the zone of the process that opened an accepted connection. All servers connect from the
// same IP address, so the relay looks for the process that has the other socket among its open files.
func (r *Relay) zoneOf(accepted *net.TCPConn) int {
	inode := peerInode(accepted)
	r.mu.Lock()
	residents := slices.Clone(r.residents)
	r.mu.Unlock()
	for _, p := range residents {
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.pid())) // fails only for a malformed pattern
		for _, file := range files {
			target, err := os.Readlink(file)
			if err == nil && target == "socket:["+inode+"]" {
				return p.zone
			}
		}
	}
	return elsewhere
}

// peerInode returns the inode number of the socket at the other end of a local connection, or "" if that
// socket has been closed.
func peerInode(c *net.TCPConn) string {
	local, remote := procAddress(c.RemoteAddr()), procAddress(c.LocalAddr())
	// The kernel's table is not a snapshot: a read can miss a line while other sockets open and close.
	const attempts = 3
	for range attempts {
		table, err := os.ReadFile("/proc/net/tcp")
		mustRelay(err)
		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)
			if fields[1] == local && fields[2] == remote {
				return fields[9]
			}
		}
	}
	return ""
}

// procAddress formats an IPv4 address as /proc/net/tcp does, for example 0100007F:1F90 for 127.0.0.1:8080.
func procAddress(address net.Addr) string {
	a := address.(*net.TCPAddr)
	return fmt.Sprintf("%08X:%04X", binary.NativeEndian.Uint32(a.IP.To4()), a.Port)
}
