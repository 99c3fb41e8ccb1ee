package datadir

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestAvailable: free space is counted in fragments, not in blocks.
func TestAvailable(t *testing.T) {
	for name, in := range map[string]struct {
		st   unix.Statfs_t
		want uint64
	}{
		"ext4":                         {unix.Statfs_t{Bsize: 4096, Frsize: 4096, Bavail: 1000}, 4_096_000},
		"a bind mount of Docker's":     {unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bavail: 1000}, 4_096_000},
		"blocks smaller than that":     {unix.Statfs_t{Bsize: 512, Frsize: 1 << 17, Bavail: 8}, 1 << 20},
		"a kernel without that number": {unix.Statfs_t{Bsize: 4096, Bavail: 1000}, 4_096_000},
	} {
		if got := available(&in.st); got != in.want {
			t.Errorf("%s: %d bytes, want %d", name, got, in.want)
		}
	}
}
