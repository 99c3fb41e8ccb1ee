package convert

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// The functions in this file validate requests in the same order as etcd, so that a request with several mistakes gets the same
// error. Duplicate keys in a transaction are left to the store to detect, because etcd checks for them last.

// CheckRange validates a range request.
func CheckRange(r *pb.RangeRequest) error {
	if len(r.Key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	_, order := pb.RangeRequest_SortOrder_name[int32(r.SortOrder)]
	_, target := pb.RangeRequest_SortTarget_name[int32(r.SortTarget)]
	if !order || !target {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

// CheckRangeStream validates a streamed range request.
func CheckRangeStream(r *pb.RangeRequest) error {
	if err := CheckRange(r); err != nil {
		return err
	}
	if r.SortOrder != pb.RangeRequest_NONE && (r.SortOrder != pb.RangeRequest_ASCEND || r.SortTarget != pb.RangeRequest_KEY) {
		return status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	}
	if filters(r) {
		return status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
	}
	return nil
}

// filters reports whether a range request filters keys by their create or mod revisions.
func filters(r *pb.RangeRequest) bool {
	return r.MinModRevision|r.MaxModRevision|r.MinCreateRevision|r.MaxCreateRevision != 0
}

// CheckPut validates a put request.
func CheckPut(r *pb.PutRequest) error {
	switch {
	case len(r.Key) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case r.IgnoreValue && len(r.Value) != 0:
		return rpctypes.ErrGRPCValueProvided
	case r.IgnoreLease && r.Lease != 0:
		return rpctypes.ErrGRPCLeaseProvided
	}
	return nil
}

// CheckDeleteRange validates a delete request.
func CheckDeleteRange(r *pb.DeleteRangeRequest) error {
	if len(r.Key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	return nil
}

// CheckTxn validates a transaction, which may have at most opsMax comparisons, and as many operations in each branch. The limit
// for a nested transaction is opsMax minus the length of its parent's longest list of comparisons or operations.
func CheckTxn(r *pb.TxnRequest, opsMax int) error {
	left := opsMax - max(len(r.Compare), len(r.Success), len(r.Failure))
	if left < 0 {
		return rpctypes.ErrGRPCTooManyOps
	}
	for _, c := range r.Compare {
		if len(c.Key) == 0 {
			return rpctypes.ErrGRPCEmptyKey
		}
		// The store supports comparison targets that etcd lacks, so reject values that etcd does not define.
		if pb.Compare_CompareResult_name[int32(c.Result)] == "" || pb.Compare_CompareTarget_name[int32(c.Target)] == "" {
			return status.Errorf(codes.InvalidArgument, "kvorum: unknown comparison %d or target %d", c.Result, c.Target)
		}
	}
	for _, ops := range [...][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range ops {
			if err := checkOp(op, left); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkOp(op *pb.RequestOp, opsMax int) error {
	switch op := op.Request.(type) {
	case *pb.RequestOp_RequestRange:
		return CheckRange(op.RequestRange)
	case *pb.RequestOp_RequestPut:
		return CheckPut(op.RequestPut)
	case *pb.RequestOp_RequestDeleteRange:
		return CheckDeleteRange(op.RequestDeleteRange)
	case *pb.RequestOp_RequestTxn:
		return CheckTxn(op.RequestTxn, opsMax)
	}
	return rpctypes.ErrGRPCKeyNotFound // etcd's error for an empty operation
}

// CheckSize refuses a write that would be too large for etcd's log. It measures the encoded request, whereas the store limits
// only the keys and values.
func CheckSize(r proto.Message, limit int) error {
	if proto.Size(r) > limit {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	return nil
}

// ReadOnly reports whether a transaction contains only reads.
func ReadOnly(r *pb.TxnRequest) bool {
	return !HasWrites(r.Success) && !HasWrites(r.Failure)
}

// HasWrites reports whether any operation, at any depth, is a write.
func HasWrites(ops []*pb.RequestOp) bool {
	for _, op := range ops {
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestPut, *pb.RequestOp_RequestDeleteRange:
			return true
		case *pb.RequestOp_RequestTxn:
			if !ReadOnly(op.RequestTxn) {
				return true
			}
		}
	}
	return false
}
