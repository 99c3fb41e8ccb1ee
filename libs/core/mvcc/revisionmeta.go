package mvcc

import (
	"encoding/binary"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// revisionMeta says when a revision was made, by whom and why. Revisions from before cluster
// version 3 have the zero metadata. Its encoding:
//
//	time 8 | length of author 2 | length of note 2 | author | note
type revisionMeta struct {
	time   int64  // Unix time in nanoseconds; 0 only in the zero metadata
	author string // a user's name; empty without authentication, and for expiry
	note   string
}

// revisionMetaFixedBytes is the size of the metadata without its text.
const revisionMetaFixedBytes = 8 + 2*2

// revisionMetaOf is the inverse of show.
func revisionMetaOf(kv *kvpb.KeyValue) revisionMeta {
	return revisionMeta{time: kv.GetTimeNanos(), author: kv.GetAuthor(), note: kv.GetNote()}
}

// show sets the metadata's fields of kv.
func (s *revisionMeta) show(kv *kvpb.KeyValue) {
	kv.TimeNanos, kv.Author, kv.Note = s.time, s.author, s.note
}

// textBytes is what the metadata adds to an answer beyond kvOverheadBytes.
func (s *revisionMeta) textBytes() int { return len(s.author) + len(s.note) }

func appendRevisionMeta(b []byte, s *revisionMeta) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(s.time))
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.author)))
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.note)))
	return append(append(b, s.author...), s.note...)
}

// cutRevisionMeta decodes the metadata at the start of b, and returns what follows. The metadata does
// not share memory with b.
func cutRevisionMeta(b []byte) (s revisionMeta, rest []byte, ok bool) {
	if len(b) < revisionMetaFixedBytes {
		return revisionMeta{}, nil, false
	}
	author := int(binary.BigEndian.Uint16(b[8:]))
	end := revisionMetaFixedBytes + author + int(binary.BigEndian.Uint16(b[10:]))
	if len(b) < end {
		return revisionMeta{}, nil, false
	}
	s.time = int64(binary.BigEndian.Uint64(b))
	if end > revisionMetaFixedBytes {
		text := string(b[revisionMetaFixedBytes:end])
		s.author, s.note = text[:author], text[author:]
	}
	return s, b[end:], true
}

// advanceTime moves the state's time to that of an entry, but never back.
func (m *meta) advanceTime(time int64, r *command.Roster) {
	if time <= 0 || r.GetVersion() < roster.Version3 {
		return
	}
	m.time = max(m.time, time)
	if m.timedSince == 0 {
		m.timedSince = m.time
	}
}

// revisionMetaFor returns the metadata of a command of the current entry.
func (b *batch) revisionMetaFor(c *command.Command) revisionMeta {
	if b.meta.time == 0 {
		return revisionMeta{}
	}
	return revisionMeta{time: b.meta.time, author: b.judge.User(c.GetPrincipal()).GetName(), note: c.GetNote()}
}

// deletedRecord is the record of the current command's deletions: it has only metadata.
func (b *batch) deletedRecord() *record {
	if b.deleted.revMeta != b.revMeta {
		b.deleted = b.records.one()
		b.deleted.revMeta = b.revMeta
	}
	return b.deleted
}

// ErrNoNotesYet refuses a note while the cluster version is too low for it.
var ErrNoNotesYet = api.Errorf(api.KindUnavailable, "a note needs cluster version %d: upgrade all nodes", roster.Version3)
