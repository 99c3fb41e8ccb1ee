package kv

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// The store returns at most api.MaxAnswerBytes of results for a transaction. If the first reply was lost and the transaction is
// retried, the store may return only api.DedupResultBytes of results. The functions in this file read the omitted results from
// the store's history.

// readTxn serves a read-only transaction whose results are too large for one reply. The store evaluates the comparisons and only
// counts the keys of each range. The keys are then read separately, at the same revision.
func (s *Server) readTxn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, client.Answerer, error) {
	counts, resp := proto.CloneOf(r), new(kvpb.TxnResponse)
	countOnly(counts)
	from, err := s.Store.ExchangeTxn(ctx, counts, resp)
	if err != nil {
		return nil, from, err
	}
	to := convert.TxnResponse(counts, resp)
	return to, from, s.fill(ctx, convert.Branch(r, to.Succeeded), to.Responses, resp.Revision)
}

func countOnly(r *pb.TxnRequest) {
	for _, op := range slices.Concat(r.Success, r.Failure) {
		if read := op.GetRequestRange(); read != nil {
			read.CountOnly = true
		} else if t := op.GetRequestTxn(); t != nil {
			countOnly(t)
		}
	}
}

// fill reads the ranges in ops, including those of nested transactions, and stores their responses in results. A range without a
// revision is read at the given revision.
func (s *Server) fill(ctx context.Context, ops []*pb.RequestOp, results []*pb.ResponseOp, revision int64) error {
	for i, op := range ops {
		if t := op.GetRequestTxn(); t != nil {
			nested := results[i].GetResponseTxn()
			if err := s.fill(ctx, convert.Branch(t, nested.Succeeded), nested.Responses, revision); err != nil {
				return err
			}
			continue
		}
		resp, err := s.readAt(ctx, op.GetRequestRange(), revision)
		if err != nil {
			return err
		}
		results[i] = &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: resp}}
	}
	return nil
}

// readAt serves a range of a transaction that ran at the given revision.
func (s *Server) readAt(ctx context.Context, r *pb.RangeRequest, revision int64) (*pb.RangeResponse, error) {
	if r.Revision <= 0 {
		r = proto.CloneOf(r)
		r.Revision = revision
	}
	resp, err := s.read(ctx, r)
	if err == nil {
		resp.Header = convert.RevisionHeader(revision)
	}
	return resp, err
}

// recall reconstructs the results that the store omitted from its reply to a transaction with writes. That is possible if the
// executed branch is a single delete, or has only reads and puts with no read between two puts. Otherwise recall returns
// errOmitted.
func (s *Server) recall(ctx context.Context, r *pb.TxnRequest, answer *kvpb.TxnResponse) (*pb.TxnResponse, error) {
	ops := convert.Branch(r, answer.Succeeded)
	resp := &pb.TxnResponse{Succeeded: answer.Succeeded, Responses: make([]*pb.ResponseOp, len(ops))}
	firstPut, lastPut := len(ops), -1
	for i, op := range ops {
		if op.GetRequestPut() != nil {
			firstPut, lastPut = min(firstPut, i), i
		}
	}
	for i, op := range ops {
		var err error
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			revision := answer.Revision
			if i < lastPut {
				revision--
				if i > firstPut {
					return nil, errOmitted(answer.Revision)
				}
			}
			var found *pb.RangeResponse
			found, err = s.readAt(ctx, op.RequestRange, revision)
			resp.Responses[i] = &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: found}}
		case *pb.RequestOp_RequestPut:
			put := &pb.PutResponse{Header: convert.RevisionHeader(answer.Revision)}
			if op.RequestPut.PrevKv {
				put.PrevKv, err = s.before(ctx, op.RequestPut.Key, answer.Revision)
			}
			resp.Responses[i] = &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: put}}
		case *pb.RequestOp_RequestDeleteRange:
			// If a delete is the only operation and its result was too large, it has deleted keys and so created answer.Revision.
			del := op.RequestDeleteRange
			if len(ops) > 1 || !del.PrevKv {
				return nil, errOmitted(answer.Revision)
			}
			var prev *pb.RangeResponse
			prev, err = s.read(ctx, &pb.RangeRequest{Key: del.Key, RangeEnd: del.RangeEnd, Revision: answer.Revision - 1})
			deleted := &pb.DeleteRangeResponse{Header: convert.RevisionHeader(answer.Revision), Deleted: int64(len(prev.GetKvs())), PrevKvs: prev.GetKvs()}
			resp.Responses[i] = &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: deleted}}
		default:
			return nil, errOmitted(answer.Revision)
		}
		if err != nil {
			return nil, errOmitted(answer.Revision)
		}
	}
	return resp, nil
}

// before returns a key as it was just before a revision, or nil if it did not exist.
func (s *Server) before(ctx context.Context, key []byte, revision int64) (*mvccpb.KeyValue, error) {
	resp, err := s.read(ctx, &pb.RangeRequest{Key: key, Revision: revision - 1})
	if err != nil || len(resp.Kvs) == 0 {
		return nil, err
	}
	return resp.Kvs[0], nil
}

// errOmitted returns the error for a write that has taken effect, but whose results cannot be returned. It replaces any other
// error, which would suggest that the write had failed.
func errOmitted(revision int64) error {
	return status.Errorf(codes.ResourceExhausted,
		"kvorum: the request took effect at or before revision %d, but its results are too large to return: read the keys that it wrote", revision)
}
