package check

import (
	"math/big"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// sum returns the value after an addition, or an error of the kind with which the store must refuse it. old is nil for a missing key.
func sum(q *kvpb.PutRequest, old *kvpb.KeyValue) ([]byte, error) {
	n, amount := new(big.Int), big.NewInt(q.GetAdd())
	if old != nil {
		digits := strings.TrimSuffix(strings.TrimSuffix(string(old.Value), "\n"), "\r")
		if _, ok := n.SetString(digits, 10); !ok || !n.IsInt64() {
			return nil, api.Errorf(api.KindBadRequest, "%q is no number", old.Value)
		}
	}
	if !n.Add(n, amount).IsInt64() {
		return nil, api.Errorf(api.KindBadRequest, "the sum %v exceeds 64 bits", n)
	}
	if q.Bound != nil && n.Cmp(big.NewInt(*q.Bound))*amount.Sign() > 0 {
		return nil, api.Errorf(api.KindCompareFailed, "the sum %v crosses the bound %d", n, *q.Bound)
	}
	return []byte(n.String()), nil
}

// adds reports whether a request is an addition, or a transaction that contains one.
func adds(request proto.Message) bool {
	switch q := request.(type) {
	case *kvpb.PutRequest:
		return q != nil && q.Add != nil
	case *kvpb.TxnRequest:
		return slices.ContainsFunc(slices.Concat(q.GetSuccess(), q.GetFailure()), func(op *kvpb.RequestOp) bool {
			return adds(op.GetPut()) || adds(op.GetTxn())
		})
	}
	return false
}

// additionRefused reports whether an operation with an addition was refused with an error that the key's value can cause.
func (op *Op) additionRefused() bool {
	kind := api.KindOf(op.Err)
	return (kind == api.KindCompareFailed || kind == api.KindBadRequest) && adds(op.Request)
}
