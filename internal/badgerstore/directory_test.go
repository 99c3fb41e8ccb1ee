package badgerstore

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Consensus reads the membership and the state. If it waited here, the leader would lose its followers.
func TestSlowMembershipWriteBlocksNoReader(t *testing.T) {
	cfg := memberDir(t)
	s := open(t, cfg)
	temporary := filepath.Join(cfg.Dir, "IDENTITY.new")
	ok(t, syscall.Mkfifo(temporary, 0o600))
	next := newMember
	next.Reason = strings.Repeat("x", 2<<20) // more than a pipe holds
	written := make(chan error, 1)
	go func() { written <- s.SetMembership(next) }()
	pipe, err := os.Open(temporary) // returns once the write has begun
	ok(t, err)

	read := make(chan uint64, 1)
	go func() {
		s.State()
		read <- s.Membership().Incarnation
	}()
	select {
	case incarnation := <-read:
		if incarnation != oldMember.Incarnation {
			t.Errorf("incarnation %d is visible before it is durable", incarnation)
		}
	case <-time.After(time.Minute):
		t.Error("readers wait for the write")
	}
	ok(t, pipe.Close())
	if <-written == nil {
		t.Error("the interrupted write has succeeded")
	}
}
