package retention

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// UsageStep describes one change of a key for Writer.Growth: a put, or a delete with the default Marking.
type UsageStep struct {
	Replaced int64 // the size of the key's value before the change; negative if the key did not exist
	Deleted  bool
}

// Growth predicts by how many bytes Record would change the size of a key's retained versions, for all changes that a command
// makes to the key. It changes nothing. The steps must be given together and in order, because a later step can remove a version
// that an earlier step has added.
//
// For example, a rule keeps 2 versions of the key "k". The key's one retained version has 11 bytes, and its current value has 30.
// A put retains a version of 1 + 30 bytes and removes the old one, so the growth is 20.
func (w *Writer) Growth(key []byte, steps ...UsageStep) (growth int64, err error) {
	w.covering = w.Rules.Covering(w.covering[:0], key)
	for _, r := range w.covering {
		l, err := w.list(r, key)
		if err != nil {
			return 0, err
		}
		hidden, err := w.replacesHidden(r, key)
		if err != nil {
			return 0, err
		}
		// The loop mirrors Writer.record, but tracks only the number and size of the rows.
		var added []int64 // the bytes of each new row
		rows, keep := l.rows(), r.Policy.Versions-1
		for i, step := range steps {
			if step.Replaced >= 0 && (i > 0 || !hidden) && (keep > 0 || rows > dropsPerWrite) {
				rows, added = rows+1, append(added, int64(len(key))+step.Replaced)
			}
			rows = max(min(rows, keep), rows-dropsPerWrite)
			if step.Deleted {
				rows, added = rows+1, append(added, int64(len(key)))
			}
		}
		// The rule keeps the key's newest versions. The variable stay counts how many of them are newly added; the others exist
		// already.
		stay := min(rows, int64(len(added)))
		for _, size := range added[int64(len(added))-stay:] {
			growth += size
		}
		dropped, err := w.oldestBytes(l, l.rows()-(rows-stay))
		if err != nil {
			return 0, err
		}
		growth -= dropped
	}
	return growth, nil
}

// Empty reports whether no retention rule has a retained version or delete marker of a key.
func (w *Writer) Empty(key []byte) (bool, error) {
	w.covering = w.Rules.Covering(w.covering[:0], key)
	for _, r := range w.covering {
		l, err := w.list(r, key)
		if err != nil || l.rows() > 0 {
			return false, err
		}
	}
	return true, nil
}

// Usage adds up the bytes of the retained versions of a range in all retention rules, including removed rules. If that takes more
// than one step, the total covers the keys before next. Otherwise next is nil.
func (w *Writer) Usage(keys keyspace.Range) (total int64, next []byte, err error) {
	next, err = w.measure(slices.Concat(w.Rules.overlapping(keys), w.Rules.removed), keys, func(_ []byte, n int64) { total += n })
	return total, next, err
}

// measure calls add with the bytes that each rule retains of each key, in key order, for as many keys as one step covers.
func (w *Writer) measure(rules []*Rule, keys keyspace.Range, add func(key []byte, bytes int64)) (next []byte, err error) {
	lists, next, err := w.firstLists(rules, keys)
	if err != nil {
		return nil, err
	}
	left := int64(w.limits.StepRows)
	for i, l := range lists {
		if left <= 0 && !bytes.Equal(l.key, lists[i-1].key) {
			return l.key, nil
		}
		n, err := w.oldestBytes(l, l.rows())
		if err != nil {
			return nil, err
		}
		add(l.key, n)
		left -= l.rows()
	}
	return next, nil
}

// oldestBytes adds up the bytes of a key's oldest retained versions. rows is how many.
func (w *Writer) oldestBytes(l *list, rows int64) (total int64, err error) {
	for i := range rows {
		v, err := w.versionAt(l, i)
		if err != nil {
			return 0, err
		}
		total += v.bytes()
	}
	return total, nil
}

// count adds a row to its rule's counts if n is 1, and subtracts it if n is -1.
func (w *Writer) count(r *Rule, v *Version, n int64) {
	r.Counts.Versions += n
	if v.inExpiries {
		r.Expiries.Markers += n
		r.Expiries.Bytes += n * v.bytes()
	}
	r.Bytes += n * v.bytes()
	if w.Account != nil {
		w.Account(v.Key, n*v.bytes())
	}
}
