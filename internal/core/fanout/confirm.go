package fanout

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Confirm answers a kv.sync request that has ranges. It lists each range that may have an event between the range's position and
// the published position. A range costs one table lookup, and compaction does not affect the answer.
func (s *Snapshot) Confirm(ranges []*kvpb.SyncRange) *kvpb.SyncResponse {
	answer := &kvpb.SyncResponse{Published: position.Wire(s.Through()), Compacted: s.compacted, Epoch: s.wireEpoch()}
	for i, r := range ranges {
		keys, since := Range{r.Key, r.RangeEnd}, position.Clamped(r.Since)
		if s.bound(keys).After(s.view.extents.skip(keys, since)) || s.mayBeDiscarded(since) {
			answer.Changed = append(answer.Changed, int64(i))
		}
	}
	return answer
}

// bound returns an upper bound for the position of the last published event in a range. It uses the table of each prefix's and
// key's last position, which may be ahead of the snapshot, but is never behind it.
func (s *Snapshot) bound(r Range) api.Position {
	return earlier(s.seen.last(r.tag()), s.Through())
}

func earlier(a, b api.Position) api.Position {
	if a.After(b) {
		return b
	}
	return a
}

// tag returns the hash under which the last position of the range's events is recorded. It is the hash of the range's single key,
// or of the longest prefix that contains the whole range.
func (r Range) tag() uint64 {
	key, fromEnd := r.Key, 1
	if len(r.End) > 0 || len(r.Key) == 0 {
		// The prefix is hashed as if it were a key. In the resulting list of hashes, that of the prefix itself is the last but
		// one.
		key, fromEnd = r.enclosingPrefix(), 2
	}
	if len(key) == 0 {
		return tag(fnvOffset, '>')
	}
	var buffer [api.MaxSubjectTokens + 2]uint64
	tags := placeOf(key).appendTags(buffer[:0], key)
	return tags[len(tags)-fromEnd]
}

// enclosingPrefix is a prefix of every key in the range. It is empty or ends with '/'.
func (r Range) enclosingPrefix() []byte {
	n := len(keyspace.CommonPrefix(r.Key, r.End))
	if n < len(r.Key) && r.Key[n] == '/' && string(r.End[n:]) == "0" { // '0' follows '/'
		n++
	}
	return r.Key[:bytes.LastIndexByte(r.Key[:n], '/')+1]
}
