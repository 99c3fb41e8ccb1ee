package mvcc

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api"
)

// The events of the compacted revision stay, also for a reader whose state precedes the compaction.
func TestCompactionDuringEventsDropsOnlyPreviousValues(t *testing.T) {
	f := newFixture(t)
	f.apply(putCommand("k", []byte("old")))
	f.apply(putCommand("k", []byte("new")))
	p := f.Published()
	f.apply(compactCommand(p.Revision))
	f.node.State().Discard(f.Published().DiscardTS)
	page, err := p.Events(EventQuery{After: api.End(p.Revision - 1), PrevKV: true})
	if err != nil || len(page.Events) != 1 || string(page.Events[0].Kv.Value) != "new" {
		t.Errorf("%v, %v", page, err)
	}
}
