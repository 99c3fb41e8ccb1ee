package query

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Operator runs the operations of a transaction. It is implemented by a batch, and by a reader for transactions that write
// nothing.
type Operator interface {
	Range(*kvpb.RangeRequest) (*kvpb.RangeResponse, error)
	Put(*kvpb.PutRequest) (*kvpb.PutResponse, error)
	DeleteRange(*kvpb.DeleteRangeRequest) (*kvpb.DeleteRangeResponse, error)
	// CurrentRevision returns the store's revision, which includes the transaction's own revision once it has written something.
	CurrentRevision() int64
}

// RunTxn runs a transaction. It takes the outcomes of the comparisons from the front of path, which Branches has computed.
func RunTxn(o Operator, r *kvpb.TxnRequest, path *[]bool) (*kvpb.TxnResponse, error) {
	resp := &kvpb.TxnResponse{Succeeded: (*path)[0]}
	*path = (*path)[1:]
	ops := Branch(r, resp.Succeeded)
	resp.Responses = make([]*kvpb.ResponseOp, len(ops))
	results := make([]opResult, len(ops)) // one allocation for all results
	for i, op := range ops {
		if err := results[i].run(o, op, path); err != nil {
			return nil, err
		}
		resp.Responses[i] = &results[i].resp
	}
	resp.Revision = o.CurrentRevision()
	return resp, nil
}

// opResult is the result of one operation. It embeds the wrappers for ranges and puts, the most frequent operations, to save
// allocations.
type opResult struct {
	resp  kvpb.ResponseOp
	found kvpb.ResponseOp_Range
	put   kvpb.ResponseOp_Put
}

func (r *opResult) run(o Operator, op *kvpb.RequestOp, path *[]bool) (err error) {
	switch op := op.Request.(type) {
	case *kvpb.RequestOp_Range:
		r.found.Range, err = o.Range(op.Range)
		r.resp.Response = &r.found
	case *kvpb.RequestOp_Put:
		r.put.Put, err = o.Put(op.Put)
		r.resp.Response = &r.put
	case *kvpb.RequestOp_DeleteRange:
		resp, failed := o.DeleteRange(op.DeleteRange)
		r.resp.Response, err = &kvpb.ResponseOp_DeleteRange{DeleteRange: resp}, failed
	case *kvpb.RequestOp_Txn:
		resp, failed := RunTxn(o, op.Txn, path)
		r.resp.Response, err = &kvpb.ResponseOp_Txn{Txn: resp}, failed
	default:
		err = ErrNoOperation
	}
	return err
}

// ErrNoOperation refuses an empty operation of a transaction.
var ErrNoOperation = api.Errorf(api.KindBadRequest, "an operation of the transaction is empty: give one of range, put, delete_range, txn")

// AnyOp reports whether fn is true for an operation in any branch of a transaction.
func AnyOp(t *kvpb.TxnRequest, fn func(*kvpb.RequestOp) bool) bool {
	for _, ops := range [][]*kvpb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		for _, op := range ops {
			if fn(op) || AnyOp(op.GetTxn(), fn) {
				return true
			}
		}
	}
	return false
}
