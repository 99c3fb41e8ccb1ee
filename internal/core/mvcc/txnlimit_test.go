package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// What is applied depends only on the cluster version, and version 1 answers as the releases do.
func TestTxnLimitFollowsClusterVersion(t *testing.T) {
	txn := func(puts, depth int) *command.Command {
		r := &kvpb.TxnRequest{}
		for i := range puts {
			r.Success = append(r.Success, &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: putCommand(fmt.Sprint(i), nil).GetPut()}})
		}
		for range depth {
			r = &kvpb.TxnRequest{Success: []*kvpb.RequestOp{{Request: &kvpb.RequestOp_Txn{Txn: r}}}}
		}
		return &command.Command{Op: &command.Command_Txn{Txn: r}}
	}
	f := withUsers(t)
	expect := func(c *command.Command, events int, refusal string) {
		t.Helper()
		a := f.apply(c)
		if err := a.Results[0][0].Err; len(a.Events) != events || (err == nil) != (refusal == "") || err != nil && err.Message != refusal {
			t.Errorf("%d events, %v; want %d, %q", len(a.Events), err, events, refusal)
		}
	}
	expect(txn(0, api.MaxTxnOps), 0, "")
	expect(txn(0, api.MaxTxnOps+1), 0, "the transaction has more than 128 operations, nested ones included")
	expect(txn(api.MaxTxnOps+1, 0), 0, "the transaction has more than 128 operations, nested ones included")

	raise, err := roster.NextVersion(f.Published().Roster, f.Published().Roster)
	if err != nil {
		t.Fatal(err)
	}
	expect(&command.Command{Op: &command.Command_Change{Change: raise}}, 0, "")
	expect(txn(api.TxnOpsCeiling, 0), api.TxnOpsCeiling, "")
	expect(txn(api.TxnOpsCeiling+1, 0), 0, "the transaction has more than 10000 operations, nested ones included")
	expect(txn(1, api.MaxTxnOps), 1, "")
	expect(txn(1, api.MaxTxnOps+1), 0, "transactions are nested more than 128 deep")
}
