package member

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Results beyond the memory of a batch are answered before their entry is published, and the next entry begins another batch.
func TestLargeResultsAreAnsweredEarlyAndOnce(t *testing.T) {
	s := newSolo(t, 1)
	s.lead()
	large := put("large")
	large.GetPut().Value = []byte(strings.Repeat("v", 1<<20))
	s.propose("large", large)
	s.settle()
	read := &command.Command{Op: &command.Command_Txn{Txn: &kvpb.TxnRequest{Success: []*kvpb.RequestOp{
		{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte("large")}}},
	}}}}
	for i := range 5 {
		s.propose(fmt.Sprint(i), read)
	}
	for i := range 10 {
		if i == 5 {
			s.propose("later", put("later"))
		}
		s.step(10)
		s.write()
	}
	s.told = nil
	s.apply()
	must.DeepEqual(t, s.told, []string{
		"answer 3 at revision 2", "answer 4 at revision 2",
		"applied with 0 timers", "answer 0 at revision 2", "answer 1 at revision 2", "answer 2 at revision 2", "revision 2 with 0 events",
		"applied with 0 timers", "answer later at revision 3", "revision 3 with 1 events",
	})
}
