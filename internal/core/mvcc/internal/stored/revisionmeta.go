package stored

import (
	"encoding/binary"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// RevisionMeta says when a revision was made, by whom and why. Revisions from before cluster
// version 3 have the zero metadata. Its encoding:
//
//	time 8 | length of author 2 | length of note 2 | author | note
type RevisionMeta struct {
	Time   int64  // Unix time in nanoseconds; 0 only in the zero metadata
	Author string // a user's name; empty without authentication, and for expiry
	Note   string
}

// RevisionMetaFixedBytes is the size of the metadata without its text.
const RevisionMetaFixedBytes = 8 + 2*2

// RevisionMetaOf is the inverse of RevisionMeta.Show.
func RevisionMetaOf(kv *kvpb.KeyValue) RevisionMeta {
	return RevisionMeta{Time: kv.GetTimeNanos(), Author: kv.GetAuthor(), Note: kv.GetNote()}
}

// Show copies the time, author and note into kv.
func (s *RevisionMeta) Show(kv *kvpb.KeyValue) {
	kv.TimeNanos, kv.Author, kv.Note = s.Time, s.Author, s.Note
}

// TextBytes is what the metadata adds to an answer beyond feature.KeyOverheadBytes.
func (s *RevisionMeta) TextBytes() int { return len(s.Author) + len(s.Note) }

// AppendRevisionMeta appends the encoded metadata.
func AppendRevisionMeta(b []byte, s *RevisionMeta) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(s.Time))
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.Author)))
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.Note)))
	return append(append(b, s.Author...), s.Note...)
}

// CutRevisionMeta decodes the metadata at the start of b, and returns what follows. The metadata does
// not share memory with b.
func CutRevisionMeta(b []byte) (s RevisionMeta, rest []byte, ok bool) {
	if len(b) < RevisionMetaFixedBytes {
		return RevisionMeta{}, nil, false
	}
	author := int(binary.BigEndian.Uint16(b[8:]))
	end := RevisionMetaFixedBytes + author + int(binary.BigEndian.Uint16(b[10:]))
	if len(b) < end {
		return RevisionMeta{}, nil, false
	}
	s.Time = int64(binary.BigEndian.Uint64(b))
	if end > RevisionMetaFixedBytes {
		text := string(b[RevisionMetaFixedBytes:end])
		s.Author, s.Note = text[:author], text[author:]
	}
	return s, b[end:], true
}
