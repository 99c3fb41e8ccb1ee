package raftnode

import (
	"fmt"
	"io"

	"github.com/kvorum/kvorum/libs/core/replica"
)

// transfer reads a snapshot until its sender is known to have lost the leadership. A follower
// receives one snapshot at a time, so a useless one would block that of the next leader.
type transfer struct {
	io.Reader
	term uint64 // of the sender's leadership
	role func() replica.Role
	// sends: this node is the sender.
	sends bool
}

// Read implements io.Reader.
func (t transfer) Read(p []byte) (int, error) {
	if err := t.over(); err != nil {
		return 0, err
	}
	return t.Reader.Read(p)
}

func (t transfer) over() error {
	if role := t.role(); role.Term > t.term || t.sends && !role.Leading {
		return fmt.Errorf("its sender was the leader in term %d, but no longer is", t.term)
	}
	return nil
}
