package dedup

import (
	"encoding/binary"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The duplicate_id of a write to a bucket is remembered in a slot of its own. In place of the request's hash, that slot has
//
//	'T' | time of the write in Unix nanoseconds 8
//
// An id that is used again gets another slot, and a lookup finds the newest.
const timedBytes = 1 + 8

// WrittenAfter returns the revision of the last write with the same message id and principal as the command name, if that write
// happened after the given time. Otherwise it returns 0.
func (d *Window) WrittenAfter(view store.View, name *command.Command, time int64, matchAnonymous bool) (revision int64, err error) {
	s, found, err := d.find(view, d.Hash(name.MsgId), name, matchAnonymous)
	if !found || len(s.hash) != timedBytes || int64(binary.BigEndian.Uint64(s.hash[1:])) <= time {
		return 0, err
	}
	return s.revision, nil
}

// FitsTwo reports whether there is room for both the duplicate id and the message id of a write.
func (d *Window) FitsTwo(r *command.Roster) bool {
	return !d.limits.retainsIDs(r) || (!d.Full(r) && d.len()+2 <= d.limits.idsMax())
}

// RememberWrite remembers the time and revision of a write to a bucket under the message id and principal of name, so that
// WrittenAfter finds them.
func (d *Writer) RememberWrite(name *command.Command, time, revision int64, r *command.Roster) error {
	timed := &command.Command{MsgId: name.MsgId, Principal: name.Principal, RequestHash: binary.BigEndian.AppendUint64([]byte{'T'}, uint64(time))}
	return d.Remember(d.Hash(name.MsgId), timed, &Reply{Response: &kvpb.BucketWriteResponse{Revision: revision}, Revision: revision}, r)
}
