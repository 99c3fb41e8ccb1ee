// Package kv implements etcd's KV service: Range, RangeStream, Put, DeleteRange, Txn and Compact.
//
// Each handler validates its request as etcd does, converts it to Kvorum's protocol (package convert), and sends it to the nodes
// through a upstream.Store. The Store builds the response header. It also ensures that a read of the current state, even a
// serializable one, is not older than any response that this gateway gave before the read began. This package keeps no state
// between calls, and the nodes authorize every request.
//
// # Large responses
//
// etcd returns a range or the results of a transaction in one response of any size, whereas a reply of a node is limited to
// api.MaxAnswerBytes. Most of this package bridges that difference:
//   - Pages (pages.go) reads a range page by page. The first page fixes the revision, and all later pages are read at that
//     revision, so together they are one consistent snapshot. Package budget bounds the memory of the gathered pages.
//   - If the store cannot return a sorted range in one page, the gateway reads the range in key order and sorts it.
//   - If the results of a transaction do not fit into the reply, the gateway reads them from the history (results.go).
//
// A write is never executed again to obtain its results. If they cannot be reconstructed, the error says that the write has taken
// effect.
package kv

import (
	"cmp"
	"context"
	"fmt"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// Server is the KV service.
type Server struct {
	Store *upstream.Store
	pb.UnimplementedKVServer
}

func (s *Server) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if err := convert.CheckRange(r); err != nil {
		return nil, err
	}
	resp, err := s.read(ctx, r)
	if err != nil {
		return nil, convert.Error(ctx, err)
	}
	return resp, nil
}

// Put sends a plain put if it can, with the key in the subject and the value as the body, because that is cheapest for the
// gateway and the node. If the key does not fit into a subject, or the request sets PrevKv, IgnoreValue or IgnoreLease, Put sends
// a transaction with one operation.
func (s *Server) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if err := convert.CheckPut(r); err != nil {
		return nil, err
	}
	if err := convert.CheckSize(r, s.Store.RequestBytes()); err != nil {
		return nil, err
	}
	tokens, err := subject.Encode(r.Key)
	if err != nil || r.PrevKv || r.IgnoreValue || r.IgnoreLease {
		return s.putByTxn(ctx, r)
	}
	m := &nats.Msg{Subject: api.SubjectPut + tokens, Data: r.Value}
	if r.Lease != 0 {
		m.Header = nats.Header{api.HeaderLease: {fmt.Sprintf("%016x", uint64(r.Lease))}}
	}
	header, err := s.Store.Send(ctx, m)
	if err != nil {
		return nil, err
	}
	return &pb.PutResponse{Header: header}, nil
}

func (s *Server) putByTxn(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	resp, err := s.txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{op}})
	if err != nil {
		return nil, err
	}
	put := resp.Responses[0].GetResponsePut()
	put.Header = resp.Header
	return put, nil
}

func (s *Server) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	if err := convert.CheckDeleteRange(r); err != nil {
		return nil, err
	}
	if err := convert.CheckSize(r, s.Store.RequestBytes()); err != nil {
		return nil, err
	}
	ctx, resp := client.OneStore(ctx), new(kvpb.DeleteRangeResponse)
	header, err := s.Store.Call(ctx, api.SubjectDeleteRange, convert.DeleteRequest(r), resp)
	if err != nil {
		return nil, err
	}
	to := convert.DeleteResponse(resp)
	to.Header = header
	if r.PrevKv && resp.Deleted > 0 && len(resp.PrevKvs) == 0 {
		before := &pb.RangeRequest{Key: r.Key, RangeEnd: r.RangeEnd, Revision: resp.Revision - 1}
		prev, err := s.read(ctx, before)
		if err != nil {
			return nil, errOmitted(resp.Revision)
		}
		to.PrevKvs = prev.Kvs
	}
	return to, nil
}

func (s *Server) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := convert.CheckTxn(r, api.TxnOpsCeiling); err != nil { // the nodes apply their --max-txn-ops
		return nil, err
	}
	return s.txn(ctx, r)
}

func (s *Server) txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	readOnly := convert.ReadOnly(r)
	if !readOnly {
		if err := convert.CheckSize(r, s.Store.RequestBytes()); err != nil {
			return nil, err
		}
	}
	ctx, resp := client.OneStore(ctx), new(kvpb.TxnResponse)
	from, err := s.Store.ExchangeTxn(ctx, r, resp)
	var to *pb.TxnResponse
	switch {
	case readOnly && api.KindOf(err) == api.KindTooLarge:
		to, from, err = s.readTxn(ctx, r)
	case err == nil && resp.ResultsOmitted:
		to, err = s.recall(ctx, r, resp)
	case err == nil:
		to = convert.TxnResponse(r, resp)
	case readOnly:
		err = upstream.ReadError(err)
	}
	if err != nil {
		return nil, convert.Error(ctx, err)
	}
	to.Header = s.Store.Header(from, from.Revision)
	return to, nil
}

func (s *Server) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	if r.Revision < 1 {
		return nil, cmp.Or(s.Store.NeedRoot(ctx), rpctypes.ErrGRPCCompacted) // the store begins with revision 1
	}
	header, err := s.Store.Call(ctx, api.SubjectCompact, &kvpb.CompactRequest{Revision: r.Revision, Physical: r.Physical}, new(kvpb.CompactResponse))
	if err != nil {
		return nil, err
	}
	return &pb.CompactionResponse{Header: header}, nil
}
