package mvcc

import (
	"encoding/binary"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// stamp says when a revision was made, by whom and why. Revisions from before cluster
// version 3 have the zero stamp. Its encoding:
//
//	time 8 | length of author 2 | length of note 2 | author | note
type stamp struct {
	time   int64  // Unix time in nanoseconds; 0 only in the zero stamp
	author string // a user's name; empty without authentication, and for expiry
	note   string
}

// stampFixedBytes is the size of a stamp without its text.
const stampFixedBytes = 8 + 2*2

// stampOf is the inverse of show.
func stampOf(kv *kvpb.KeyValue) stamp {
	return stamp{time: kv.GetTimeNanos(), author: kv.GetAuthor(), note: kv.GetNote()}
}

// show sets the stamp's fields of kv.
func (s *stamp) show(kv *kvpb.KeyValue) { kv.TimeNanos, kv.Author, kv.Note = s.time, s.author, s.note }

// textBytes is what the stamp adds to an answer beyond kvOverheadBytes.
func (s *stamp) textBytes() int { return len(s.author) + len(s.note) }

func appendStamp(b []byte, s *stamp) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(s.time))
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.author)))
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.note)))
	return append(append(b, s.author...), s.note...)
}

// cutStamp decodes the stamp at the start of b, and returns what follows. The stamp does
// not share memory with b.
func cutStamp(b []byte) (s stamp, rest []byte, ok bool) {
	if len(b) < stampFixedBytes {
		return stamp{}, nil, false
	}
	author := int(binary.BigEndian.Uint16(b[8:]))
	end := stampFixedBytes + author + int(binary.BigEndian.Uint16(b[10:]))
	if len(b) < end {
		return stamp{}, nil, false
	}
	s.time = int64(binary.BigEndian.Uint64(b))
	if end > stampFixedBytes {
		text := string(b[stampFixedBytes:end])
		s.author, s.note = text[:author], text[author:]
	}
	return s, b[end:], true
}

// advanceTime moves the state's time to that of an entry, but never back.
func (b *batch) advanceTime(time int64) {
	if time <= 0 || b.roster.GetVersion() < roster.Version3 {
		return
	}
	b.meta.time = max(b.meta.time, time)
	if b.meta.timedSince == 0 {
		b.meta.timedSince = b.meta.time
	}
}

// stampFor returns the stamp of a command of the current entry.
func (b *batch) stampFor(c *command.Command) stamp {
	if b.meta.time == 0 {
		return stamp{}
	}
	return stamp{time: b.meta.time, author: b.judge.User(c.GetPrincipal()).GetName(), note: c.GetNote()}
}

// deletedRecord is the record of the current command's deletions: it has only a stamp.
func (b *batch) deletedRecord() *record {
	if b.deleted.stamp != b.stamp {
		b.deleted = b.records.one()
		b.deleted.stamp = b.stamp
	}
	return b.deleted
}

// ErrNoNotesYet refuses a note while the cluster version is too low for it.
var ErrNoNotesYet = api.Errorf(api.KindUnavailable, "a note needs cluster version %d: upgrade all nodes", roster.Version3)
