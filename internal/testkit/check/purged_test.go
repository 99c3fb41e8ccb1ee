package check

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestRepeatLacksResultsOnlyAfterTheirPurge(t *testing.T) {
	for name, c := range map[string]struct {
		key              string
		repeated, purged bool
		want             string
	}{
		"a repeat after a purge":      {"/a", true, true, ""},
		"a repeat after a delete":     {"/a", true, false, "0 results"},
		"a first reply":               {"/a", false, true, "0 results"},
		"a repeat without that value": {"/b", true, true, "0 results"},
	} {
		h := nativeHistory()
		h.Events[4].Purged = c.purged // the delete of /a at revision 6
		read := &kvpb.RequestOp{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte(c.key)}}}
		h.Ops = append(h.Ops, Op{
			Client: 1, Call: 52, Return: 65, Repeated: c.repeated,
			Request: &kvpb.TxnRequest{Success: []*kvpb.RequestOp{read}}, Response: &kvpb.TxnResponse{Revision: 5, Succeeded: true, ResultsOmitted: true},
		})
		wantError(t, name, Linearizable(h), c.want)
	}
}
