package mvcc

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The leader estimates the cost of every write.
func TestCostOfAPutAllocatesNothing(t *testing.T) {
	p := &Published{m: &Machine{}}
	put := &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("/key")}}}
	allocations := testing.AllocsPerRun(10, func() {
		if _, err := p.Cost(put, false); err != nil {
			t.Fatal(err)
		}
	})
	if allocations != 0 {
		t.Errorf("got %v allocations, want 0", allocations)
	}
}
