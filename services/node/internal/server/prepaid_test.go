package server

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/services/node/wire"
)

// A listing is always charged at least what it uses, and little more.
func TestListingChargesMemoryInAdvance(t *testing.T) {
	const keyBytes = 300
	all := newTestReads()
	r := all.read(time.Hour, 0, nil)
	r.serve = func(*request, *mvcc.Published) (wire.Answer, error) {
		for used := int64(keyBytes); used < 1<<20; used += keyBytes {
			must.OK(t, r.Spend(keyBytes))
			ahead := all.server.gathered.Used() - used
			if most := min(used/8, prepaidBytesMax); ahead < 0 || ahead > most {
				t.Fatalf("after %d bytes, the read has charged %d in advance, want 0 to %d", used, ahead, most)
			}
		}
		return wire.Answer{}, nil
	}
	r.Run(nil)
	must.Equal(t, all.server.gathered.Used(), 0)
}
