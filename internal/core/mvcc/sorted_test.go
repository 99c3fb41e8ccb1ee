package mvcc

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A sorted read keeps a page in memory, however large the range is. Only a log
// entry is refused for the size of the range, as entries always were.
func TestSortedReadKeepsAPage(t *testing.T) {
	f := newFixture(t)
	value := make([]byte, api.MaxRequestBytes-100)
	count := query.SortBytesMax/len(value) + 1
	for i := range count {
		f.apply(putCommand(fmt.Sprintf("k%03d", i), value))
	}
	r := &kvpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 2, SortTarget: kvpb.RangeRequest_MOD, SortOrder: kvpb.RangeRequest_DESCEND}
	for _, target := range []kvpb.RangeRequest_SortTarget{kvpb.RangeRequest_MOD, kvpb.RangeRequest_VERSION, kvpb.RangeRequest_VALUE} {
		r.SortTarget = target
		kept := 0
		resp, err := f.Published().Within(func(n int) error { kept += n; return nil }).Range(r)
		if err != nil || len(resp.Kvs) != 2 || len(resp.Kvs[1].Value) != len(value) || resp.Count != int64(count) {
			t.Fatalf("by %v: %v, %v", target, resp.GetCount(), err)
		}
		if kept < 2*len(value) || kept > 5*len(value) {
			t.Errorf("by %v: it kept %d bytes for a page of %d", target, kept, 2*len(value))
		}
	}
	txn := &kvpb.TxnRequest{Success: []*kvpb.RequestOp{
		{Request: &kvpb.RequestOp_Range{Range: r}},
		{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte("x")}}},
	}}
	res := f.apply(&command.Command{Op: &command.Command_Txn{Txn: txn}}).Results[0][0]
	if api.KindOf(res.Err) != api.KindTooLarge {
		t.Errorf("as a log entry: %v", res.Err)
	}
}

// A read ends when its budget says so: in the middle of a scan that gives nothing,
// and before it takes memory.
func TestBudgetEndsReads(t *testing.T) {
	f := newFixture(t)
	for i := range 3 * stored.BudgetEvery {
		f.apply(putCommand(fmt.Sprintf("k%04d", i), []byte("v")))
	}
	over := errors.New("over")
	for name, r := range map[string]*kvpb.RangeRequest{
		"filtered": {Key: []byte("k"), RangeEnd: []byte("l"), MinModRevision: 1 << 40},
		"sorted":   {Key: []byte("k"), RangeEnd: []byte("l"), SortTarget: kvpb.RangeRequest_VERSION},
		"one key":  {Key: []byte("k0001")},
	} {
		asked := 0
		p := f.Published().Within(func(n int) error {
			asked++
			return over
		})
		if resp, err := p.Range(r); asked != 1 || !errors.Is(err, over) {
			t.Errorf("%s: %v %v after %d questions", name, resp, err, asked)
		}
		txn := &kvpb.TxnRequest{Success: []*kvpb.RequestOp{{Request: &kvpb.RequestOp_Range{Range: r}}}}
		if _, err := p.Txn(txn); !errors.Is(err, over) {
			t.Errorf("%s, in a transaction: %v", name, err)
		}
	}
}
