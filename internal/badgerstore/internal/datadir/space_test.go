package datadir

import (
	"errors"
	"os"
	"testing"
)

// TestReserveOutlastsOthers: another program that repeatedly takes all free space does not quickly
// drain the reserve that the next start needs.
func TestReserveOutlastsOthers(t *testing.T) {
	s := &Space{Dir: t.TempDir(), Free: func(string) (uint64, error) { return 0, nil }}
	ok(t, os.WriteFile(s.reservePath(), nil, 0o600))
	ok(t, os.Truncate(s.reservePath(), 4*WorkBytes))
	for range 8 {
		_, err := s.Available(4 * WorkBytes)
		ok(t, err)
	}
	if held := s.reserved(); held < WorkBytes {
		t.Errorf("%d MiB are left in reserve", held>>20)
	}
	if err := s.Take(4*WorkBytes, 0); !errors.Is(err, ErrNoSpace) || s.reserved() < WorkBytes {
		t.Errorf("a failed Take left %d MiB in reserve: %v", s.reserved()>>20, err)
	}
}

// Writes go on with half of WorkBytes, which lets a node that has stopped for lack of space start.
func TestRequireNeedsHalfOfWorkBytes(t *testing.T) {
	for free, want := range map[uint64]error{WorkBytes / 2: nil, WorkBytes/2 - 1: ErrNoSpace} {
		s := &Space{Dir: t.TempDir(), Free: func(string) (uint64, error) { return free, nil }}
		if err := s.Require(WorkBytes); !errors.Is(err, want) {
			t.Errorf("with %d bytes: %v", free, err)
		}
	}
}
