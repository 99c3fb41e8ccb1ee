package retained

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// headScansMax bounds the iterators of a large delete. Further rules use lookups.
const headScansMax = 16

// headScan reads the heads of one rule for a large delete. The delete asks for them in key order, so advancing an
// iterator is cheaper than a lookup for each.
//
// The scan does not see the delete's own writes. That is correct, because it is asked only for keys that the command
// has yet to change. So it also stays open after a spill, when reopening it would make the store sort all buffered
// writes.
type headScan struct {
	*cursor
	// rest is the range of state keys for which the scan can answer. Invariant: it has passed no head in rest.
	rest keyspace.Range
	// more says that the cursor is at a row.
	more bool
}

// scanHeads opens a scan for each rule that overlaps a range, up to headScansMax of them.
func (w *Writer) scanHeads(keys keyspace.Range) map[uint64]*headScan {
	rules, scans := w.Rules.overlapping(keys), map[uint64]*headScan{}
	for _, r := range rules[:min(len(rules), headScansMax)] {
		rest := headKeys(r.id, keys)
		c := w.rows.scan(rest.Lower, rest.Upper)
		scans[r.id] = &headScan{c, rest, c.next()}
	}
	return scans
}

// find returns a head's row, or nil if the head does not exist. known is false if the scan cannot tell, because the head is
// outside its range or too far ahead. For a nil scan, known is always false.
//
// For example, if b and e have heads, then a request for b returns its row. A request for c advances to e, and so
// knows that c has none. A later request for a is not known.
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

// head is like get, for a head of the rule with this id. The row is valid until the next call.
func (r *rows) head(id uint64, stateKey []byte) ([]byte, error) {
	if r.largeDelete != nil {
		scan := r.largeDelete.heads[id]
		row, known := scan.find(stateKey)
		if known {
			return row, scan.err()
		}
	}
	return r.get(stateKey)
}
