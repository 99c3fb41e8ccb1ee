package mvcc

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// purgedKeys are the keys whose values a command removes from the remembered replies.
type purgedKeys struct {
	key, end []byte                // a range, as in a request
	match    func(key []byte) bool // selects keys of the range; nil selects all
}

func (p *purgedKeys) contains(key []byte) bool {
	return contains(p.key, p.end, key) && (p.match == nil || p.match(key))
}

// purgedBy returns the keys that a command has purged, or false if it is no purge. resp is nil if it has failed.
func purgedBy(c *command.Command, resp proto.Message, members *command.Roster) (purgedKeys, bool) {
	if resp == nil {
		return purgedKeys{}, false
	}
	if c.GetPurge() != nil {
		return purgedKeys{key: c.GetPurge().Key, end: c.GetPurge().RangeEnd}, true
	}
	if members.GetVersion() < roster.Version7 {
		return purgedKeys{}, false
	}
	step, _ := resp.(*kvpb.BucketPurgeResponse)
	switch op := c.Op.(type) {
	case *command.Command_BucketWrite:
		return purgedKeys{key: op.BucketWrite.Key}, op.BucketWrite.Operation == kvpb.BucketWriteRequest_PURGE
	case *command.Command_BucketPurge:
		return purgedByStep(op.BucketPurge, step.GetNext()), true
	case *command.Command_BucketDelete:
		// Until the last step, a transaction can still read keys that the deletion has not reached.
		key, end := bucket.Range(op.BucketDelete.Bucket)
		return purgedKeys{key: key, end: end}, len(step.GetNext()) == 0
	}
	return purgedKeys{}, false
}

// purgedByStep returns the keys of one step of a bucket's purge. The next step, if any, begins at next.
func purgedByStep(r *kvpb.BucketPurgeRequest, next []byte) purgedKeys {
	filter := bucket.NewFilter(r.Bucket, r.Filter)
	key, end := bucket.Filters{filter}.Range()
	if bytes.Compare(r.From, key) > 0 {
		key = r.From
	}
	for _, stop := range [...][]byte{r.To, next} {
		if len(stop) > 0 && bytes.Compare(stop, end) < 0 {
			end = stop
		}
	}
	if isOpenEnd(end) { // a request can name this key as its end, which selects nothing
		end = key
	}
	return purgedKeys{key: key, end: end, match: filter.Match}
}

// mayHaveValues reports whether the slot's body can contain values of keys.
func (s *slot) mayHaveValues() bool {
	return !s.plain && !s.brief && !s.omitted && (s.outcome == outcomePut || s.outcome == outcomeDelete || s.outcome == outcomeTxn)
}

// purgeReplies removes the results from remembered replies that have values of a purged range.
// A command that is repeated then gets its outcome alone, as if the results had been too large.
// It runs after the purge's own id has been remembered, which may delete records.
func (d *dedupWriter) purgeReplies(r *purgedKeys, replies *replyIndex) error {
	if d.len() == 0 {
		return nil
	}
	records, err := replies.find(d.dedup, d.src.view, r)
	if err != nil {
		return err
	}
	// The oldest record can also have slots that are no longer in the window.
	records = append(records, d.tail-uint64(d.at(d.tail).place))
	slices.Sort(records)
	for _, first := range slices.Compact(records) {
		if err := d.purgeRecord(first, r); err != nil {
			return err
		}
	}
	return nil
}

func (d *dedupWriter) purgeRecord(first uint64, r *purgedKeys) error {
	rest, err := d.record(d.src.view, first)
	var slots []byte
	changed := false
	for number := first; err == nil && len(rest) > 0; number++ {
		var s slot
		if s, rest, err = cutSlot(rest); err == nil && s.mayHaveValues() {
			err = s.purge(r)
			changed = changed || s.omitted
			if s.omitted && number >= d.tail {
				d.digest.purgedReply(number)
			}
		}
		slots = appendSlot(slots, &s)
	}
	switch {
	case err != nil || !changed:
		return err
	case d.open.count > 0 && d.open.first == first:
		d.open.data = slots
	default:
		key := appendSlotKey(nil, first)
		d.out.muts = append(d.out.muts, store.Mutation{Key: key, Value: appendSlotRecord(nil, key, slotFormatBrief, slots), TS: d.src.ts})
		d.fresh[first] = slots
	}
	return nil
}

// purge omits the slot's results if they have a value of the range. Its counted size stays.
func (s *slot) purge(r *purgedKeys) error {
	res, err := s.result(nil)
	if err != nil || !hasValues(res.Response, r) {
		return err
	}
	s.omitted = true
	s.body, err = proto.Marshal(withoutResults(res.Response))
	return err
}

func hasValues(resp proto.Message, r *purgedKeys) bool {
	return anyValue(resp, r.contains)
}

// anyValue reports whether fn is true for a key whose value is in a reply.
func anyValue(resp proto.Message, fn func(key []byte) bool) bool {
	some := func(kvs ...*kvpb.KeyValue) bool {
		return slices.ContainsFunc(kvs, func(kv *kvpb.KeyValue) bool { return len(kv.GetValue()) > 0 && fn(kv.Key) })
	}
	switch resp := resp.(type) {
	case *kvpb.PutResponse:
		return some(resp.GetPrevKv())
	case *kvpb.DeleteRangeResponse:
		return some(resp.GetPrevKvs()...)
	case *kvpb.TxnResponse:
		return slices.ContainsFunc(resp.GetResponses(), func(op *kvpb.ResponseOp) bool {
			return some(op.GetRange().GetKvs()...) || anyValue(op.GetPut(), fn) || anyValue(op.GetDeleteRange(), fn) || anyValue(op.GetTxn(), fn)
		})
	}
	return false
}

// purgedReply adds that a remembered reply has lost its results:
//
//	'Q' | number 8
func (d *digest) purgedReply(number uint64) {
	d.buf = append(d.buf, 'Q')
	d.words(number)
}
