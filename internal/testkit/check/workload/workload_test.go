package workload

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// No value is put twice, which the judgement relies on, and requests of all kinds come.
func TestRequests(t *testing.T) {
	values, kinds := map[string]bool{}, map[string]int{}
	var note func(req proto.Message)
	note = func(req proto.Message) {
		switch r := req.(type) {
		case *kvpb.PutRequest:
			if values[string(r.Value)] {
				t.Errorf("%s is put twice", r.Value)
			}
			values[string(r.Value)] = true
		case *kvpb.TxnRequest:
			for _, op := range append(r.Success, r.Failure...) {
				if put := op.GetPut(); put != nil {
					note(put)
				} else if txn := op.GetTxn(); txn != nil {
					note(txn)
				}
			}
		}
	}
	for name := range 3 {
		c := New(fmt.Sprint(name), rand.New(rand.NewPCG(1, 1)), true)
		for range 1000 {
			req := c.Next(10, 500)
			note(req)
			kinds[fmt.Sprintf("%T", req)]++
			if r, ok := req.(*kvpb.RangeRequest); ok && r.Revision != 0 && (r.Revision < 10 || r.Revision > 500) {
				t.Errorf("a read of revision %d", r.Revision)
			}
		}
	}
	if len(kinds) != 4 {
		t.Errorf("the requests are %v", kinds)
	}
}
