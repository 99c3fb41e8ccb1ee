package mvcc

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/libs/core/store"
)

// meta is what the machine knows beside its keys, as of the end of one entry.
// Every entry writes one, so that the machine can be opened at any index.
//
//	crc32c 4 | format 1 | index 8 | term 8 | revision 8 | compacted 8 |
//	compacted TS 8 | dedup tail 8 | dedup head 8 | digest 32 | [time 8 | timed since 8]
//
// Format 3 has the times, and is used once there is one. The checksum covers everything after itself.
type meta struct {
	index, term uint64
	revision    int64
	compacted   int64    // 0: never
	compactedTS store.TS // of the compacted revision
	dedupTail   uint64   // number of the oldest remembered id
	dedupHead   uint64   // number of the next one
	digest      [32]byte
	time        int64 // see Published.Time
	timedSince  int64 // see Published.TimedSince
}

const (
	// metaFormat is of the whole state: a state of another one is not opened.
	metaFormat = 2
	metaBytes  = 4 + 1 + 7*8 + 32

	metaFormatTimed = 3
	metaBytesTimed  = metaBytes + 2*8
)

var metaKey = []byte{prefixMeta}

func appendMeta(b []byte, m *meta) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0, metaFormat)
	for _, v := range [...]uint64{m.index, m.term, uint64(m.revision), uint64(m.compacted), uint64(m.compactedTS), m.dedupTail, m.dedupHead} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	b = append(b, m.digest[:]...)
	if m.time != 0 {
		b[start+4] = metaFormatTimed
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(m.time)), uint64(m.timedSince))
	}
	binary.BigEndian.PutUint32(b[start:], checksum(metaKey, b[start+4:]))
	return b
}

func decodeMeta(b []byte) (meta, error) {
	if len(b) < metaBytes || binary.BigEndian.Uint32(b) != checksum(metaKey, b[4:]) {
		return meta{}, fmt.Errorf("%w: meta record", store.ErrCorrupt)
	}
	if b[4] != metaFormat && b[4] != metaFormatTimed {
		return meta{}, fmt.Errorf("mvcc: the state has format %d, this program supports %d: keep it and use the version that wrote it; in a rolling upgrade, nodes copy their data from the others automatically", b[4], metaFormatTimed)
	}
	word := func(n int) uint64 { return binary.BigEndian.Uint64(b[5+8*n:]) }
	m := meta{
		index: word(0), term: word(1), revision: int64(word(2)), compacted: int64(word(3)),
		compactedTS: store.TS(word(4)), dedupTail: word(5), dedupHead: word(6),
	}
	copy(m.digest[:], b[5+7*8:])
	if b[4] == metaFormatTimed && len(b) == metaBytesTimed {
		m.time, m.timedSince = int64(binary.BigEndian.Uint64(b[metaBytes:])), int64(binary.BigEndian.Uint64(b[metaBytes+8:]))
	}
	if m.time == 0 && (b[4] != metaFormat || len(b) != metaBytes) {
		return meta{}, fmt.Errorf("%w: meta record of format %d has %d bytes", store.ErrCorrupt, b[4], len(b))
	}
	return m, nil
}
