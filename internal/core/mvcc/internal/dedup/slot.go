package dedup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// slot is one remembered message id with the result of its command. The slots of one log entry share a record:
//
//	crc32c 4 | format 1 | slots
//	slot: outcome 1 | flags 1 | revision | size | length | principal |
//	length | message id | length | request hash | length | body
//
// A record's key has the number of its first slot, and the other slots have the following numbers. The checksum covers the state
// key and everything after itself. Integers without a size are unsigned varints. The flags are slotOmitted, slotPlain and
// slotBrief. The body is normally the response, or the error as a kvpb.Error, in protobuf. The field size is always the length of
// that protobuf encoding. A "plain" slot is used for a put that returns no value, and has this body instead:
//
//	create | version | lease | time to live in milliseconds | key
//
// brief.go describes the body of a "brief" slot. Records of format 2 have no brief slots.
type slot struct {
	number    uint64 // how many ids were ever remembered before this one
	revision  int64  // the revision of the result
	outcome   outcome
	omitted   bool // the body lacks the command's results
	plain     bool
	brief     bool
	size      int // the size of the response or error in protobuf
	principal string
	msgID     string
	hash      []byte
	body      []byte
}

const (
	slotOmitted = 1 << iota
	slotPlain
	slotBrief
)

// counted returns how many bytes the slot counts for in the window's size. That decides when ids are evicted, which must be the
// same on all nodes, so it does not depend on the slot's encoding.
func (s *slot) counted() int {
	return 29 + len(s.principal) + len(s.msgID) + len(s.hash) + s.size
}

// Reply is the result of a command. It has the same fields as mvcc.Result, where they are described.
type Reply struct {
	Response  proto.Message
	Err       *api.Error
	Revision  int64
	Duplicate bool
	Omitted   bool
}

// outcome identifies the type of message in a slot's body.
type outcome byte

const (
	outcomePut outcome = 1 + iota
	outcomeDelete
	outcomeTxn
	outcomeCompact
	outcomeError
	outcomeGrant
	outcomeRevoke
	outcomeAuth
	outcomeRetain
	outcomePurge
	outcomeBucketWrite
	outcomeBucket
	outcomeBucketPurge
	outcomeQuota
)

// responses has the type of response for each outcome but outcomeError.
var responses = [...]proto.Message{
	outcomePut: &kvpb.PutResponse{}, outcomeDelete: &kvpb.DeleteRangeResponse{}, outcomeTxn: &kvpb.TxnResponse{},
	outcomeCompact: &kvpb.CompactResponse{}, outcomeGrant: &kvpb.LeaseGrantResponse{}, outcomeRevoke: &kvpb.LeaseRevokeResponse{},
	outcomeAuth: &kvpb.AuthChangeResponse{}, outcomeRetain: &kvpb.RetentionResponse{}, outcomePurge: &kvpb.PurgeResponse{},
	outcomeBucketWrite: &kvpb.BucketWriteResponse{}, outcomeBucket: &kvpb.BucketResponse{}, outcomeBucketPurge: &kvpb.BucketPurgeResponse{},
	outcomeQuota: &kvpb.QuotaResponse{},
}

const (
	slotFormat      = 2
	slotFormatBrief = 3
	slotHeaderBytes = 4 + 1 // the size of a record's header
)

func appendSlot(b []byte, s *slot) []byte {
	b = append(b, byte(s.outcome), stored.Bit(s.omitted)*slotOmitted|stored.Bit(s.plain)*slotPlain|stored.Bit(s.brief)*slotBrief)
	b = binary.AppendUvarint(b, uint64(s.revision))
	b = binary.AppendUvarint(b, uint64(s.size))
	b = append(binary.AppendUvarint(b, uint64(len(s.principal))), s.principal...)
	b = append(binary.AppendUvarint(b, uint64(len(s.msgID))), s.msgID...)
	b = append(binary.AppendUvarint(b, uint64(len(s.hash))), s.hash...)
	return append(binary.AppendUvarint(b, uint64(len(s.body))), s.body...)
}

// cutSlot decodes the first of the encoded slots, and returns the rest. It does not set the slot's number. The slot's hash and
// body share memory with slots.
func cutSlot(slots []byte) (s slot, rest []byte, err error) {
	c := cutter{rest: slots}
	head := c.bytes(2)
	s.revision, s.size = int64(c.uvarint()), int(c.uvarint())
	s.principal, s.msgID = string(c.bytes(c.uvarint())), string(c.bytes(c.uvarint()))
	s.hash, s.body = c.bytes(c.uvarint()), c.bytes(c.uvarint())
	if c.short {
		return slot{}, nil, fmt.Errorf("%w: dedup slot is truncated", store.ErrCorrupt)
	}
	s.outcome = outcome(head[0])
	s.omitted, s.plain, s.brief = head[1]&slotOmitted != 0, head[1]&slotPlain != 0, head[1]&slotBrief != 0
	return s, c.rest, nil
}

// cutter decodes fields from the start of a slice. If the slice is too short for a field, it sets short and returns a zero value.
type cutter struct {
	rest  []byte
	short bool
}

func (c *cutter) uvarint() uint64 {
	v, n := binary.Uvarint(c.rest)
	if n <= 0 {
		c.short, n = true, 0
	}
	c.rest = c.rest[n:]
	return v
}

func (c *cutter) bytes(n uint64) []byte {
	if n > uint64(len(c.rest)) {
		c.short, n = true, 0
	}
	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	return b
}

// appendSlotRecord appends the value of the row that stores the encoded slots: a checksum, the format and the slots.
func appendSlotRecord(b, recordKey []byte, format byte, slots []byte) []byte {
	start := len(b)
	b = append(append(b, 0, 0, 0, 0, format), slots...)
	binary.BigEndian.PutUint32(b[start:], stored.Checksum(recordKey, b[start+4:]))
	return b
}

// decodeSlotRecord is the inverse of appendSlotRecord. The slots are a part of b.
func decodeSlotRecord(recordKey, b []byte) (slots []byte, err error) {
	if len(b) < slotHeaderBytes || binary.BigEndian.Uint32(b) != stored.Checksum(recordKey, b[4:]) {
		return nil, fmt.Errorf("%w: dedup record %x", store.ErrCorrupt, recordKey)
	}
	if b[4] != slotFormat && b[4] != slotFormatBrief {
		return nil, fmt.Errorf("mvcc: dedup record %x has format %d, this program supports up to %d: upgrade it", recordKey, b[4], slotFormatBrief)
	}
	return b[slotHeaderBytes:], nil
}

// setResult stores the result of c in the slot. A response larger than bytesMax is stored without its results. If brief is set,
// the slot uses the brief encoding where possible. The body is appended to buf, which must be empty.
func (s *slot) setResult(c *command.Command, res *Reply, brief bool, bytesMax int, buf []byte) error {
	s.revision, s.omitted = res.Revision, res.Omitted
	msg := res.Response
	switch i := slices.IndexFunc(responses[:], func(m proto.Message) bool { return reflect.TypeOf(m) == reflect.TypeOf(msg) }); {
	case msg == nil:
		s.outcome = outcomeError
		msg = &kvpb.Error{
			Kind: string(res.Err.Kind), Message: res.Err.Message, Revision: res.Err.Revision,
			ModRevision: res.Err.ModRevision, Compacted: res.Err.Compacted,
		}
	case i < 0:
		return fmt.Errorf("mvcc: cannot remember a %T", msg)
	default:
		s.outcome = outcome(i)
	}
	s.size = proto.Size(msg)
	if s.size > bytesMax && hasSum(msg) {
		bytesMax += api.MaxKeyBytes // a single addition keeps its sum, however long its key is
	}
	if s.outcome != outcomeError && s.size > bytesMax {
		msg, s.omitted = WithoutResults(msg), true
		s.size = proto.Size(msg)
	}
	if brief && !s.omitted && len(s.hash) > 0 {
		if s.body, s.brief = appendBrief(buf, c, msg); s.brief {
			return nil
		}
	}
	var err error
	if r, put := msg.(*kvpb.PutResponse); put && onlyState(r) {
		s.plain, s.body = true, appendPlain(buf, r.Kv)
	} else {
		s.body, err = proto.MarshalOptions{}.MarshalAppend(buf, msg)
	}
	return err
}

// onlyState reports whether the response to a put has no value: neither the previous one, nor the sum of an addition.
func onlyState(r *kvpb.PutResponse) bool { return r.PrevKv == nil && len(r.Kv.GetValue()) == 0 }

// hasSum reports whether a response has the sum of an addition.
func hasSum(resp proto.Message) bool {
	switch r := resp.(type) {
	case *kvpb.PutResponse:
		return len(r.GetKv().GetValue()) > 0
	case *kvpb.TxnResponse:
		return slices.ContainsFunc(r.GetResponses(), func(op *kvpb.ResponseOp) bool { return hasSum(op.GetPut()) || hasSum(op.GetTxn()) })
	}
	return false
}

func appendPlain(b []byte, kv *kvpb.KeyValue) []byte { return append(appendPutState(b, kv), kv.Key...) }

func appendPutState(b []byte, kv *kvpb.KeyValue) []byte {
	for _, v := range [...]int64{kv.CreateRevision, kv.Version, kv.Lease, kv.TtlMillis} {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

// putState decodes the response to a put at the slot's revision, without the key. It is the inverse of appendPutState.
func (s *slot) putState(c *cutter) *kvpb.PutResponse {
	kv := &kvpb.KeyValue{ModRevision: s.revision}
	for _, v := range [...]*int64{&kv.CreateRevision, &kv.Version, &kv.Lease, &kv.TtlMillis} {
		*v = int64(c.uvarint())
	}
	return &kvpb.PutResponse{Revision: s.revision, Kv: kv}
}

// plainResult decodes the response of a slot in the "plain" encoding, which is used for a put that returns no value.
func (s *slot) plainResult() (*kvpb.PutResponse, error) {
	c := cutter{rest: s.body}
	r := s.putState(&c)
	if c.short {
		return nil, fmt.Errorf("%w: response in dedup slot %d is truncated", store.ErrCorrupt, s.number)
	}
	r.Kv.Key = bytes.Clone(c.rest)
	return r, nil
}

// result decodes the remembered reply for c, which is a retry of the slot's command. It is the inverse of setResult.
func (s *slot) result(c *command.Command) (Reply, error) {
	res := Reply{Revision: s.revision, Duplicate: true, Omitted: s.omitted}
	if s.brief {
		var err error
		res.Response, err = s.briefResult(c)
		return res, err
	}
	switch {
	case s.outcome == outcomePut && s.plain:
		var err error
		res.Response, err = s.plainResult()
		return res, err
	case int(s.outcome) < len(responses) && responses[s.outcome] != nil:
		res.Response = responses[s.outcome].ProtoReflect().New().Interface()
	case s.outcome == outcomeError:
		var e kvpb.Error
		if err := proto.Unmarshal(s.body, &e); err != nil {
			return Reply{}, fmt.Errorf("%w: error in dedup slot %d: %w", store.ErrCorrupt, s.number, err)
		}
		res.Err = &api.Error{Kind: api.Kind(e.Kind), Message: e.Message, Revision: e.Revision, ModRevision: e.ModRevision, Compacted: e.Compacted}
		return res, nil
	default:
		return Reply{}, fmt.Errorf("%w: dedup slot %d has outcome %d", store.ErrCorrupt, s.number, s.outcome)
	}
	if err := proto.Unmarshal(s.body, res.Response); err != nil {
		return Reply{}, fmt.Errorf("%w: response in dedup slot %d: %w", store.ErrCorrupt, s.number, err)
	}
	return res, nil
}

// WithoutResults returns a response without its potentially large parts: keys, values and the responses of a transaction's
// operations.
func WithoutResults(resp proto.Message) proto.Message {
	switch r := resp.(type) {
	case *kvpb.PutResponse:
		kv := r.Kv
		return &kvpb.PutResponse{Revision: r.Revision, Kv: &kvpb.KeyValue{
			CreateRevision: kv.GetCreateRevision(), ModRevision: kv.GetModRevision(), Version: kv.GetVersion(), Lease: kv.GetLease(), TtlMillis: kv.GetTtlMillis(),
		}}
	case *kvpb.DeleteRangeResponse:
		return &kvpb.DeleteRangeResponse{Revision: r.Revision, Deleted: r.Deleted}
	case *kvpb.TxnResponse:
		return &kvpb.TxnResponse{Revision: r.Revision, Succeeded: r.Succeeded, ResultsOmitted: true}
	}
	return resp
}
