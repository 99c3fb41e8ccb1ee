package retention

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// headScansMax bounds the iterators that a large delete opens, one for each retention rule. Any further rules use point lookups.
const headScansMax = 16

// headScan reads the head rows of one retention rule for a large delete. A key's head row says which versions the rule has of the
// key. The delete asks for these rows in key order, so advancing an iterator is cheaper than a lookup for each.
//
// The scan does not see the delete's own writes. That is correct, because it is asked only for keys that the command has yet to
// change. For the same reason, the scan stays open when the delete writes its rows to the store early. Reopening it would make
// the store sort all buffered writes.
type headScan struct {
	*cursor
	// rest is the range of state keys for which the scan can answer. Invariant: the cursor has not moved past any head row in
	// rest.
	rest keyspace.Range
	// more says that the cursor is at a row.
	more bool
}

// scanHeads opens a headScan for each retention rule that overlaps a range, up to headScansMax of them.
func (w *Writer) scanHeads(keys keyspace.Range) map[uint64]*headScan {
	rules, scans := w.Rules.overlapping(keys), map[uint64]*headScan{}
	for _, r := range rules[:min(len(rules), headScansMax)] {
		rest := headKeys(r.id, keys)
		c := w.rows.scan(rest.Lower, rest.Upper)
		scans[r.id] = &headScan{c, rest, c.next()}
	}
	return scans
}

// find returns the value of the head row with the given state key, or nil if that row does not exist. known is false if the scan
// cannot tell, because the state key is outside the scan's range or too far ahead. For a nil scan, known is always false.
//
// For example, the keys b and e have head rows. A call for b returns its row. A call for c advances the scan to e, and so knows
// that c has no head row. A later call for a returns false for known.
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

// head is like get, for a key's head row in the retention rule with this id. During a large delete, it uses the delete's
// headScan. The result is valid until the next call.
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
