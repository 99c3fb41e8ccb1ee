package kvpb

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// HasUnknown reports whether a message, or any message nested in it, has unknown fields. It does not support map fields, which
// the protocol does not use.
func HasUnknown(m proto.Message) bool {
	switch m := m.(type) { // a fast path without reflection for the most frequent requests
	case *Batch:
		return len(m.unknownFields) > 0 || slices.ContainsFunc(m.Parts, func(p *BatchPart) bool { return len(p.unknownFields) > 0 })
	case *RangeRequest:
		return len(m.unknownFields) > 0
	case *PutRequest:
		return len(m.unknownFields) > 0
	case *BucketWriteRequest:
		return len(m.unknownFields) > 0
	case *BucketGetRequest:
		return len(m.unknownFields) > 0
	case *DeleteRangeRequest:
		return len(m.unknownFields) > 0
	case *TxnRequest:
		return len(m.unknownFields) > 0 || slices.ContainsFunc(m.Compare, func(c *Compare) bool { return len(c.unknownFields) > 0 }) ||
			slices.ContainsFunc(m.Success, unknownInOp) || slices.ContainsFunc(m.Failure, unknownInOp)
	}
	return unknownIn(m.ProtoReflect())
}

func unknownInOp(op *RequestOp) bool {
	if len(op.unknownFields) > 0 {
		return true
	}
	switch r := op.Request.(type) {
	case *RequestOp_Range:
		return HasUnknown(r.Range)
	case *RequestOp_Put:
		return HasUnknown(r.Put)
	case *RequestOp_DeleteRange:
		return HasUnknown(r.DeleteRange)
	case *RequestOp_Txn:
		return HasUnknown(r.Txn)
	}
	return false
}

func unknownIn(m protoreflect.Message) bool {
	found := len(m.GetUnknown()) > 0
	if found {
		return true
	}
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.Message() == nil:
		case field.IsList():
			for i, list := 0, v.List(); i < list.Len() && !found; i++ {
				found = unknownIn(list.Get(i).Message())
			}
		default:
			found = unknownIn(v.Message())
		}
		return !found
	})
	return found
}
