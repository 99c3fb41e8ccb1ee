package cluster

import (
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

// A physical compaction is answered after a checkpoint that has it: only then is
// anything let go of.
func TestPhysicalCompaction(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1})
	ctx := bounded(t)
	cl := c.Client()
	for range 3 {
		p, err := cl.Put(ctx, "/a", []byte("1"))
		if err != nil {
			t.Fatal(err)
		}
		before, err := cl.Status(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if at, err := cl.Compact(ctx, p.Revision, true); err != nil || at != p.Revision {
			t.Fatalf("compacted to %d, want %d (%v)", at, p.Revision, err)
		}
		after, err := cl.Status(ctx)
		if err != nil || after.CheckpointIndex <= before.AppliedIndex {
			t.Errorf("the checkpoint is at %d, and the compaction after %d (%v)", after.GetCheckpointIndex(), before.AppliedIndex, err)
		}
	}
}
