package retained

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// survey is what a Writer knows about the keys that the current command deletes from a bucket. It saves work, and
// changes no result.
type survey struct {
	headless  bool   // none of the keys has a head in the bucket's rule
	alone     bool   // no other rule covers any of them
	unadopted []byte // the bucket's rule has not adopted the keys from this key on
}

// Survey announces that the current command only deletes keys of [key, end) from the bucket with the rule r, and that none of
// those keys was written after the revision newest. It checks whether the range has any heads, so that the deletes can skip their
// lookups. It does so only for a rule that is still adopting, because the scan of an older rule could pass many deleted heads.
func (w *Writer) Survey(r *Rule, key, end []byte, newest int64) error {
	keys := keyspace.Of(key, end)
	if !r.adopting || keys.Empty() || r.tracksAtOnce(newest) {
		return nil
	}
	heads := headKeys(r.id, keys)
	c := w.rows.scan(heads.Lower, heads.Upper)
	defer c.close()
	w.survey = survey{headless: !c.next(), alone: len(w.Rules.overlapping(keys)) == 1, unadopted: r.cursor}
	return c.err()
}

// Untouched reports whether Survey has found that no rule has a row for a key. With Marking.Bulk, Record can then be skipped for
// the key's delete, provided that the command has already recorded another delete.
func (w *Writer) Untouched(key []byte) bool {
	return w.survey.headless && w.survey.alone && bytes.Compare(key, w.survey.unadopted) >= 0
}

// surveyedList is like list, but skips the lookup if Survey has found that the key has no head.
func (w *Writer) surveyedList(r *Rule, key []byte) (*list, error) {
	if r.Bucket && w.survey.headless {
		return &list{rule: r, key: key}, nil
	}
	return w.list(r, key)
}
