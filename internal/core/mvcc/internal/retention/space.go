package retention

import "github.com/kvorum/kvorum/libs/shared/keyspace"

// smallBytes is the size of the largest replaced value that a retention rule copies at once even while space is low. Such a value
// takes no more space than the other rows of its delete, and copying it at once saves a later background pass.
const smallBytes = 256

// Low reports whether the last sweep said that space is low.
func (s *Rules) Low() bool { return s.low }

// Removing reports whether a removed rule still has rows.
func (s *Rules) Removing() bool { return len(s.removed) > 0 }

// setLow records whether space is low.
func (w *Writer) setLow(low bool) {
	if w.Rules.low != low {
		w.Rules.low = low
		w.writeShared()
		w.digest(effectLow, nil, packBits(low))
	}
}

// skipValue reports whether the version number l.firstUncopied of a key still lacks its value. If so, the rule keeps the store's
// history with that value beyond the current pass (see Rule.nextHold). That also protects the key's later versions, whose values
// are newer.
func (w *Writer) skipValue(l *list) (bool, error) {
	v, err := w.versionAt(l, l.firstUncopied-l.first)
	if err != nil {
		return false, err
	}
	l.rule.nextHold = earliest(l.rule.nextHold, v.valueAt)
	return v.valueAt != 0, nil
}

// Holding reports whether the rule has yet to copy replaced values from the store's history.
func (r *Rule) Holding() bool { return r.hold != 0 }

// Overlaps reports whether a rule covers a part of a request's range.
func (s *Rules) Overlaps(key, end []byte) bool { return len(s.overlapping(keyspace.Of(key, end))) > 0 }

// CopiesWithin reports whether the next sweep's passes over the rules' keys are sure to copy at most the given number of bytes.
// It is for cluster version 3, whose sweeps cannot be given a limit.
func (r *Reader) CopiesWithin(limits WriteLimits, bytes int64) (bool, error) {
	bytesLeft := bytes
	for rule := range r.Rules.All() {
		if !rule.Holding() {
			continue
		}
		listsLeft := limits.StepRows
		err := r.lists(rule, keyspace.Range{Lower: rule.cursor}, false, func(l *list) (bool, error) {
			for number := l.firstUncopied; number < l.next && bytesLeft >= 0; number++ {
				v, err := r.versionAt(l, number-l.first)
				if err != nil {
					return false, err
				}
				if v.valueAt != 0 {
					bytesLeft -= v.Size
				}
			}
			listsLeft--
			return listsLeft > 0 && bytesLeft >= 0, nil
		})
		if err != nil || bytesLeft < 0 {
			return false, err
		}
	}
	return true, nil
}
