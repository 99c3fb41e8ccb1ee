package cluster

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Which errors make a node rebuild itself, and which merely end it.
func TestDamageIsTold(t *testing.T) {
	for _, c := range []struct {
		err          error
		damage, disk bool
	}{
		{fmt.Errorf("applying: %w", store.ErrCorrupt), true, false},
		{fmt.Errorf("%w: its digest", ErrDiverged), true, false},
		{fmt.Errorf("flush: %w", syscall.EIO), false, true},
		{errors.New("Badger: input/output error"), false, true},
		{fmt.Errorf("write: %w", syscall.ENOSPC), false, false},
		{fmt.Errorf("%w: dir", badgerstore.ErrInUse), false, false},
	} {
		if IsDamage(c.err) != c.damage || IsDiskError(c.err) != c.disk {
			t.Errorf("%v: damage %v, disk %v", c.err, IsDamage(c.err), IsDiskError(c.err))
		}
	}
}

// Releases stored this text in the data directory.
func TestForgottenIsRecognisedOnDisk(t *testing.T) {
	const stored = "the node stops: this node has applied more than the leader has: the others have lost committed writes, or this node's data is of another past: it has applied entry 9"
	if !IsForgotten(stored) || IsForgotten(ErrRolledBack.Error()) {
		t.Error("the stored reason is not recognised, or another one is")
	}
}
