package dedup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/store"
)

// The body of a brief slot leaves out what the request says, keys and values above
// all: a command that is repeated has the same request, or its hash would differ.
//
//	of a put:          state
//	of a transaction:  succeeded 1 | results of the branch that ran | [metadata]
//	  result of a put:                                   state
//	  result of the range of a key put before:      place of that put in the branch
//	state:             create | version | lease | time to live in milliseconds
//
// The metadata is that of the ranges' results, if they have one.
// Everything else has no brief slot: previous values, and what was there before.

// VersionBriefSlots is the cluster version that began brief slots.
const VersionBriefSlots = 1

func briefSlots(r *command.Roster) bool { return r.GetVersion() >= VersionBriefSlots }

// appendBrief appends the body of a brief slot for the response to c, if it can.
func appendBrief(b []byte, c *command.Command, msg proto.Message) (body []byte, ok bool) {
	switch r := msg.(type) {
	case *kvpb.PutResponse:
		return appendPutState(b, r.Kv), r.PrevKv == nil
	case *kvpb.TxnResponse:
		b = append(b, stored.Bit(r.Succeeded))
		ops := query.Branch(c.GetTxn(), r.Succeeded)
		var made stored.RevisionMeta
		for i, one := range r.Responses {
			if put := one.GetPut(); put != nil && put.PrevKv == nil {
				b = appendPutState(b, put.Kv)
				continue
			}
			at := slices.IndexFunc(ops[:i], func(op *kvpb.RequestOp) bool { return hasPut(op.GetPut(), one.GetRange(), r.Revision) })
			if at < 0 {
				return nil, false
			}
			b, made = binary.AppendUvarint(b, uint64(at)), stored.RevisionMetaOf(one.GetRange().Kvs[0])
		}
		if made.Time != 0 {
			b = stored.AppendRevisionMeta(b, &made)
		}
		return b, true
	}
	return nil, false
}

// hasPut tells whether a range of one key returned what p put at the revision.
func hasPut(p *kvpb.PutRequest, r *kvpb.RangeResponse, revision int64) bool {
	if p == nil || r.GetCount() != 1 || len(r.Kvs) != 1 {
		return false
	}
	kv := r.Kvs[0]
	return kv.ModRevision == revision && !kv.BucketOwned && bytes.Equal(kv.Key, p.Key) && bytes.Equal(kv.Value, p.Value)
}

// briefResult is the inverse of appendBrief.
func (s *slot) briefResult(c *command.Command) (proto.Message, error) {
	cut := cutter{rest: s.body}
	var msg proto.Message
	if s.outcome == outcomePut {
		r := s.putState(&cut)
		r.Kv.Key, msg = c.GetPut().GetKey(), r
	} else {
		msg = s.briefTxn(&cut, c.GetTxn())
	}
	if cut.short || len(cut.rest) > 0 {
		return nil, fmt.Errorf("%w: response in dedup slot %d is not that of its request", store.ErrCorrupt, s.number)
	}
	return msg, nil
}

func (s *slot) briefTxn(cut *cutter, r *kvpb.TxnRequest) *kvpb.TxnResponse {
	succeeded := cut.uvarint() == 1
	ops := query.Branch(r, succeeded)
	resp := &kvpb.TxnResponse{Revision: s.revision, Succeeded: succeeded, Responses: make([]*kvpb.ResponseOp, len(ops))}
	for i, op := range ops {
		if op.GetPut() != nil {
			put := s.putState(cut)
			put.Kv.Key = op.GetPut().Key
			resp.Responses[i] = &kvpb.ResponseOp{Response: &kvpb.ResponseOp_Put{Put: put}}
			continue
		}
		at := cut.uvarint()
		if at >= uint64(i) || ops[at].GetPut() == nil {
			cut.short = true
			return nil
		}
		kv := proto.CloneOf(resp.Responses[at].GetPut().Kv)
		kv.Value = ops[at].GetPut().Value
		found := &kvpb.RangeResponse{Revision: s.revision, Kvs: []*kvpb.KeyValue{kv}, Count: 1}
		resp.Responses[i] = &kvpb.ResponseOp{Response: &kvpb.ResponseOp_Range{Range: found}}
	}
	if made, rest, ok := stored.CutRevisionMeta(cut.rest); ok {
		cut.rest = rest
		for _, one := range resp.Responses {
			for _, kv := range one.GetRange().GetKvs() {
				made.Show(kv)
			}
		}
	}
	return resp
}
