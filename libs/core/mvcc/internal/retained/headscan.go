package retained

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// headScansMax bounds the iterators of a large delete. Further rules use lookups.
const headScansMax = 16

// headScan reads the heads of a rule in key order. It stays valid for keys that the command has yet
// to change. Reopening it after a spill would make the store sort all buffered writes.
type headScan struct {
	*cursor
	rest keyspace.Range // of state keys: it has passed no head in this range
	more bool           // cursor is at a row
}

func (w *Writer) scanHeads(keys keyspace.Range) map[uint64]*headScan {
	rules, scans := w.Rules.overlapping(keys), map[uint64]*headScan{}
	for _, r := range rules[:min(len(rules), headScansMax)] {
		rest := headKeys(r.id, keys)
		c := w.rows.scan(rest.Lower, rest.Upper)
		scans[r.id] = &headScan{c, rest, c.next()}
	}
	return scans
}

// find returns a head, or nil if there is none. It is not known if it is behind the scan, or far ahead.
func (s *headScan) find(stateKey []byte) (row []byte, known bool) {
	if s == nil || !s.rest.Contains(stateKey) {
		return nil, false
	}
	s.rest.Lower = stateKey
	for range stepsPerLookup {
		switch {
		case !s.more || bytes.Compare(s.key, stateKey) > 0:
			return nil, true
		case bytes.Equal(s.key, stateKey):
			return s.row, true
		}
		s.more = s.next()
	}
	return nil, false
}

// head is get for a head of a rule. The row is valid until the next call.
func (r *rows) head(id uint64, stateKey []byte) ([]byte, error) {
	if r.bulk != nil {
		s := r.bulk.heads[id]
		if row, known := s.find(stateKey); known {
			return row, s.err()
		}
	}
	return r.get(stateKey)
}
