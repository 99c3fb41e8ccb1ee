package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/store"
)

// Meta is the state machine's global state as of the end of one log entry. Every entry writes the meta record, so that the
// machine can be opened at any index.
//
//	crc32c 4 | format 1 | index 8 | term 8 | revision 8 | compacted 8 |
//	compacted TS 8 | dedup tail 8 | dedup head 8 | digest 32 | [time 8 | timed since 8] |
//	[added tail 8 | added head 8]
//
// Format 3 includes the two times, and is used once the state has a time. Format 4 also has the bounds of the window of added ids,
// and is used once there is such an id. The checksum covers the state key and everything after itself.
type Meta struct {
	Index, Term uint64
	Revision    int64
	Compacted   int64    // the compacted revision; 0 before the first compaction
	CompactedTS store.TS // the TS of the compacted revision
	DedupTail   uint64   // the sequence number of the oldest remembered message id
	DedupHead   uint64   // the sequence number that the next message id will get
	Digest      [32]byte
	Time        int64 // see Published.Time
	TimedSince  int64 // see Published.TimedSince
	// AddedTail and AddedHead are like DedupTail and DedupHead, for the ids that relays have added.
	AddedTail, AddedHead uint64
}

const (
	// metaFormat is also the format version of the whole state: a state with an unknown format is not opened.
	metaFormat = 2
	metaBytes  = 4 + 1 + 7*8 + 32

	metaFormatTimed = 3
	metaBytesTimed  = metaBytes + 2*8

	metaFormatAdded = 4
	// MetaBytesMax is the size of a meta record of the newest format.
	MetaBytesMax = metaBytesTimed + 2*8
)

// MetaKey is the state key of the meta record.
var MetaKey = []byte{PrefixMeta}

// AppendMeta appends an encoded meta record.
func AppendMeta(b []byte, m *Meta) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0, metaFormat)
	for _, v := range [...]uint64{m.Index, m.Term, uint64(m.Revision), uint64(m.Compacted), uint64(m.CompactedTS), m.DedupTail, m.DedupHead} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	b = append(b, m.Digest[:]...)
	if m.Time != 0 || m.AddedHead != 0 {
		b[start+4] = metaFormatTimed
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(m.Time)), uint64(m.TimedSince))
	}
	if m.AddedHead != 0 {
		b[start+4] = metaFormatAdded
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, m.AddedTail), m.AddedHead)
	}
	binary.BigEndian.PutUint32(b[start:], Checksum(MetaKey, b[start+4:]))
	return b
}

// DecodeMeta is the inverse of AppendMeta.
func DecodeMeta(b []byte) (Meta, error) {
	if len(b) < metaBytes || binary.BigEndian.Uint32(b) != Checksum(MetaKey, b[4:]) {
		return Meta{}, fmt.Errorf("%w: meta record", store.ErrCorrupt)
	}
	if b[4] < metaFormat || b[4] > metaFormatAdded {
		return Meta{}, fmt.Errorf("mvcc: the state has format %d, this program supports %d: keep it and use the version that wrote it; in a rolling upgrade, nodes copy their data from the others automatically", b[4], metaFormatAdded)
	}
	word := func(n int) uint64 { return binary.BigEndian.Uint64(b[5+8*n:]) }
	m := Meta{
		Index: word(0), Term: word(1), Revision: int64(word(2)), Compacted: int64(word(3)),
		CompactedTS: store.TS(word(4)), DedupTail: word(5), DedupHead: word(6),
	}
	copy(m.Digest[:], b[5+7*8:])
	added := b[4] == metaFormatAdded && len(b) == MetaBytesMax
	if added {
		m.AddedTail, m.AddedHead = binary.BigEndian.Uint64(b[metaBytesTimed:]), binary.BigEndian.Uint64(b[metaBytesTimed+8:])
	}
	if added || (b[4] == metaFormatTimed && len(b) == metaBytesTimed) {
		m.Time, m.TimedSince = int64(binary.BigEndian.Uint64(b[metaBytes:])), int64(binary.BigEndian.Uint64(b[metaBytes+8:]))
	}
	if (added && m.AddedHead == 0) || (!added && m.Time == 0 && (b[4] != metaFormat || len(b) != metaBytes)) {
		return Meta{}, fmt.Errorf("%w: meta record of format %d has %d bytes", store.ErrCorrupt, b[4], len(b))
	}
	return m, nil
}
