package raftnode

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
)

// An owner that is busy is not woken by what would only wait, and does not rest
// on it once it is not busy any more.
func TestBusyOwnerIsNotWoken(t *testing.T) {
	m := newMailbox()
	woken := func() bool {
		select {
		case <-m.wake:
			return true
		default:
			return false
		}
	}
	if m.rest(1, 0) {
		t.Error("an empty mailbox has more")
	}
	if !m.propose(replica.Proposal{}) || woken() {
		t.Error("a write was refused, or woke an owner that is busy with writes")
	}
	if m.rest(1, 0) {
		t.Error("a write that has to wait keeps the owner from resting")
	}
	if !m.propose(replica.Proposal{}) || !woken() || !m.rest(1, 0) {
		t.Error("a write was refused, or did not wake an owner that waits for two")
	}
	if !m.read(replica.Read{}) || !woken() {
		t.Error("a read was refused, or did not wake an owner that is busy with writes")
	}
	if !m.rest(1, 0) || !m.rest(0, 1) {
		t.Error("the owner rests on a read, or on a write, that it is not too busy for")
	}
	if in := m.take(); len(in.Proposals) != 2 || len(in.Reads) != 1 || m.rest(0, 0) {
		t.Error("the mailbox does not give what came, once")
	}
	if !m.propose(replica.Proposal{}) || !woken() {
		t.Error("a write does not wake an owner that is not busy")
	}
}

func TestOwnerWaitsForSeveralReads(t *testing.T) {
	m := newMailbox()
	m.rest(0, 2)
	for n := 1; n <= 3; n++ {
		m.read(replica.Read{})
		if woken := len(m.wake) > 0; woken != (n == 3) {
			t.Errorf("after %d of 3 reads, woken is %v", n, woken)
		}
	}
}
