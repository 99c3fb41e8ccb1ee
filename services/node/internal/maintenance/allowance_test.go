package maintenance

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc"
)

func TestAllowance(t *testing.T) {
	var o allowance
	for _, step := range []struct {
		name      string
		exhausted bool
		compacted int64
		size      uint64
		used      int64
	}{
		{"with spare space", false, 1, 1000, 0},
		{"the space runs out", true, 1, 5000, 0},
		{"deletes", true, 1, 5300, 300},
		{"a merge", true, 1, 4000, 0},
		{"more deletes", true, 1, 4200, 200},
		{"a compaction", true, 2, 4250, 0},
		{"deletes after it", true, 2, 4300, 50},
		{"space is back", false, 2, 4400, 0},
	} {
		o.sample(step.exhausted, step.compacted, func() uint64 { return step.size })
		if used := mvcc.DeleteAllowanceBytes - o.left(); used != step.used {
			t.Errorf("%s: %d bytes are used, want %d", step.name, used, step.used)
		}
	}
}
