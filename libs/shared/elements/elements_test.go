package elements

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func ops(n int, op *kvpb.RequestOp) []*kvpb.RequestOp { return slices.Repeat([]*kvpb.RequestOp{op}, n) }

func nested(t *kvpb.TxnRequest) *kvpb.RequestOp {
	return &kvpb.RequestOp{Request: &kvpb.RequestOp_Txn{Txn: t}}
}

func TestCheck(t *testing.T) {
	put := &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte("key")}}}
	empty, most := &kvpb.RequestOp{}, api.TxnOpsCeiling
	for name, c := range map[string]struct {
		request proto.Message
		want    api.Kind
	}{
		"the largest flat transaction": {&kvpb.TxnRequest{Compare: slices.Repeat([]*kvpb.Compare{{}}, most), Success: ops(most, put), Failure: ops(most, put)}, ""},
		"a value like a list":          {&kvpb.PutRequest{Value: bytes.Repeat([]byte{0x12, 0}, 100_000)}, ""},
		"a full list":                  {&kvpb.TxnRequest{Success: ops(api.MaxListElements, put)}, ""},
		"a long list":                  {&kvpb.TxnRequest{Success: ops(api.MaxListElements+1, empty)}, api.KindTooManyOps},
		"a long nested list":           {&kvpb.TxnRequest{Failure: ops(1, nested(&kvpb.TxnRequest{Success: ops(40_000, empty)}))}, api.KindTooManyOps},
		"many short lists":             {&kvpb.TxnRequest{Success: ops(600, nested(&kvpb.TxnRequest{Success: ops(600, empty)}))}, api.KindTooManyOps},
		"strings":                      {&kvpb.Batch{Parts: []*kvpb.BatchPart{{Headers: make([]string, 40_000)}}}, api.KindTooLarge},
		"packed numbers":               {&kvpb.LeaseKeepAliveRequest{Ids: make([]int64, 100_000)}, api.KindTooLarge},
	} {
		b, err := proto.Marshal(c.request)
		must.OK(t, err)
		if err := Check(b, c.request); (err == nil) != (c.want == "") || err != nil && api.KindOf(err) != c.want {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func elementsOf(t *kvpb.TxnRequest) int {
	n := len(t.GetCompare())
	for _, op := range slices.Concat(t.GetSuccess(), t.GetFailure()) {
		n += 1 + elementsOf(op.GetTxn())
	}
	return n
}

// The scan never counts fewer elements than the decoder creates.
func FuzzWithin(f *testing.F) {
	f.Add([]byte{0x12, 4, 0x22, 2, 0x0a, 0, 0x1a, 0})
	f.Add([]byte{0x12, 9, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		txn, left := &kvpb.TxnRequest{}, api.MaxRequestElements
		ok := within(b, txn.ProtoReflect().Descriptor(), &left, 10_000)
		if ok && proto.Unmarshal(b, txn) == nil && elementsOf(txn) > api.MaxRequestElements-left {
			t.Errorf("%d elements were counted as %d", elementsOf(txn), api.MaxRequestElements-left)
		}
	})
}
