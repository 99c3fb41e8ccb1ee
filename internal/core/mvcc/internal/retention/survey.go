package retention

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// survey is what a Writer knows about the keys that the current command deletes from a bucket. It saves work, and
// changes no result.
type survey struct {
	headless  bool   // the bucket's retention rule has no head row, and so no retained version, for any of the keys
	alone     bool   // no other retention rule covers any of the keys
	unadopted []byte // the bucket's rule has not counted and indexed the keys from this key on
}

// Survey lets the current command's deletes skip lookups, by checking once whether the bucket's retention rule r has a head row
// for any key of [key, end). The command must only delete keys of that range from the bucket, and none of those keys may have
// been written after the revision newest.
//
// Survey does nothing unless the rule is still Adopting, because the scan of an older rule could pass many deleted head rows.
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

// Untouched reports whether Survey has found that no retention rule has a row for a key. If Marking.Bulk is set, the caller may
// then skip Record for the key's delete, provided that the command has already recorded another delete.
func (w *Writer) Untouched(key []byte) bool {
	return w.survey.headless && w.survey.alone && bytes.Compare(key, w.survey.unadopted) >= 0
}

// surveyedList is like list, but skips the lookup if Survey has found that the key has no head row.
func (w *Writer) surveyedList(r *Rule, key []byte) (*list, error) {
	if r.Bucket && w.survey.headless {
		return &list{rule: r, key: key}, nil
	}
	return w.list(r, key)
}
