package certs

import (
	"context"
	"os"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// statEvery is how often Watch checks the CA file's modification time. It bounds how long a connection stays open after its CA
// was removed from the file.
const statEvery = wait.Tick

// Watch reloads the files until ctx ends, without waiting for a handshake. When a CA is removed,
// it closes the accepted connections whose client certificate that CA issued.
func (s *Source) Watch(ctx context.Context) {
	var modified time.Time
	var checked *loaded
	for {
		if info, err := os.Stat(s.files.CA); err == nil && !info.ModTime().Equal(modified) {
			modified = info.ModTime()
			s.reloading.Lock()
			s.checkedAt = time.Time{}
			s.reloading.Unlock()
		}
		if l := s.current(); l != checked {
			checked = l
			s.closeUntrusted()
		}
		if !wait.Idle(ctx, statEvery) {
			return
		}
	}
}

// ClientConn is a client connection that can reconnect, such as a *nats.Conn.
type ClientConn interface {
	ForceReconnect() error
	IsClosed() bool
}

// WatchClient makes c reconnect whenever a CA is removed, so that its server is verified again.
// It returns once c is closed, or immediately if there is no CA file.
//
// WatchClient reconnects regardless of which CA issued the server's certificate. It cannot check that, because in nats.go 1.55,
// Conn.TLSConnectionState has a data race with reconnects.
func (s *Source) WatchClient(c ClientConn) {
	for seen := 0; s.files.CA != "" && !c.IsClosed(); time.Sleep(reloadEvery) {
		if removals := s.current().removals; removals != seen {
			seen = removals
			s.log.Info("reconnecting: a CA was removed", "ca", s.files.CA)
			_ = c.ForceReconnect() // fails only if c is closed
		}
	}
}
