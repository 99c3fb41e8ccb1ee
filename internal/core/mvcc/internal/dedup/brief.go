package dedup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A brief slot is a compact encoding of a remembered reply. It leaves out what the request already says, above all keys and
// values. That is safe because a retry has the same request: the slot stores the request's hash, and a command with another hash
// is refused. The slot's body is
//
//	for a put:            state
//	for a transaction:    succeeded 1 | one result for each operation of the branch that ran | [metadata]
//
//	result of a put:      state
//	result of a range:    the index in the branch of an earlier put, whose key and value the range has returned
//	state:                create revision | version | lease | time to live in milliseconds
//
// Numbers without a size are unsigned varints. The metadata is that of the transaction's revision. It is present if
// the results of the ranges have it.
//
// For example, a transaction puts a new key with a large value at revision 5, and then reads that key. Its body is
// the six bytes 1 | 5 1 0 0 | 0, followed by the metadata. A repeated command gets the key and the value from its own
// request.
//
// Any other response is stored in full, because it has data that the request lacks, such as a previous value or a sum.

// VersionBriefSlots is the first cluster version that stores remembered replies in the compact "brief" encoding described above.
const VersionBriefSlots = 1

// briefSlots reports whether the cluster's version allows the compact "brief" encoding of remembered replies.
func briefSlots(r *command.Roster) bool { return r.GetVersion() >= VersionBriefSlots }

// appendBrief appends the compact encoding of the response to c, which omits what the request says. It returns false if the
// response must be stored in full.
func appendBrief(b []byte, c *command.Command, msg proto.Message) (body []byte, ok bool) {
	switch r := msg.(type) {
	case *kvpb.PutResponse:
		return appendPutState(b, r.Kv), onlyState(r)
	case *kvpb.TxnResponse:
		b = append(b, stored.Bit(r.Succeeded))
		ops := query.Branch(c.GetTxn(), r.Succeeded)
		var made stored.RevisionMeta // the revision's metadata, as the transaction's ranges have returned it
		for i, one := range r.Responses {
			put := one.GetPut()
			if put != nil && onlyState(put) {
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

// hasPut reports whether a range has returned exactly one key, in the state that the put p gave it at the revision.
func hasPut(p *kvpb.PutRequest, r *kvpb.RangeResponse, revision int64) bool {
	if p == nil || r.GetCount() != 1 || len(r.Kvs) != 1 {
		return false
	}
	kv := r.Kvs[0]
	return kv.ModRevision == revision && !kv.BucketOwned && bytes.Equal(kv.Key, p.Key) && bytes.Equal(kv.Value, p.Value)
}

// briefResult rebuilds the response to c from the slot's compact encoding. It is the inverse of appendBrief.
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

// briefTxn rebuilds the response to a transaction. If the body does not fit the request, it sets cut.short.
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
	made, rest, hasMetadata := stored.CutRevisionMeta(cut.rest)
	if hasMetadata {
		cut.rest = rest
		for _, one := range resp.Responses {
			for _, kv := range one.GetRange().GetKvs() {
				made.Show(kv)
			}
		}
	}
	return resp
}
