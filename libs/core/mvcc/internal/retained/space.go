package retained

import (
	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// smallBytes is the size of a value that is copied at once even while space is low. It takes no
// more than the other rows of its delete, and saves a pass.
const smallBytes = 256

// Low reports whether the last sweep said that space is low.
func (s *Rules) Low() bool { return s.low }

// Removing reports whether a removed rule still has rows.
func (s *Rules) Removing() bool { return len(s.removed) > 0 }

func (w *Writer) setLow(low bool) {
	if w.Rules.low != low {
		w.Rules.low = low
		w.writeShared()
		w.digest(effectLow, nil, bits(low))
	}
}

// skipValue reports whether the list's next row lacks its value, and if so keeps the rule's hold
// beyond the current pass. Later rows of the list need no earlier hold.
func (w *Writer) skipValue(l *list) (bool, error) {
	v, err := w.at(l, l.copied-l.first)
	if err != nil {
		return false, err
	}
	l.rule.holdAgain = earliest(l.rule.holdAgain, v.at)
	return v.at != 0, nil
}

// Holding reports whether the rule has values that are yet to be copied.
func (r *Rule) Holding() bool { return r.hold != 0 }

// Overlaps reports whether a rule covers a part of a request's range.
func (s *Rules) Overlaps(key, end []byte) bool { return len(s.overlapping(keyspace.Of(key, end))) > 0 }

// CopiesWithin reports whether the next step of the passes is sure to copy no more than so many
// bytes, when it is not told a limit.
func (r *Reader) CopiesWithin(limits Limits, bytes int64) (bool, error) {
	for rule := range r.Rules.All() {
		if !rule.Holding() {
			continue
		}
		left := limits.StepRows
		err := r.lists(rule, keyspace.Range{Lower: rule.cursor}, false, func(l *list) (bool, error) {
			for n := l.copied; n < l.next && bytes >= 0; n++ {
				v, err := r.at(l, n-l.first)
				if err != nil {
					return false, err
				} else if v.at != 0 {
					bytes -= v.Size
				}
			}
			left--
			return left > 0 && bytes >= 0, nil
		})
		if err != nil || bytes < 0 {
			return false, err
		}
	}
	return true, nil
}
