package retention

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Drop says which retained versions of each key Writer.Drop removes. The current value of an existing key (its live record) is
// never removed.
type Drop struct {
	// Keep is how many of a key's newest versions stay, including its current value or its delete marker.
	Keep int64
	// Before, if it is not 0, protects the versions at and after this revision.
	Before int64
	// Markers says that the marker of a deleted key can be removed too. Otherwise the marker stays, like the current value of an
	// existing key.
	Markers bool
	// WholeKeys says that a step ends only between keys, even if one key has more versions than a step may remove.
	WholeKeys bool
	// Match, if it is not nil, selects keys of the range.
	Match func(key []byte) bool
}

// Drop does one step of removing the retained versions of a range of keys from one retention rule, or from all rules if rule is
// nil. It returns the number of removed versions, and the key at which another command must continue, or nil.
//
// A version that several rules keep counts once. For example, if one rule loses 2 versions of a key and another loses
// 5, the key counts for 5.
func (w *Writer) Drop(rule *Rule, key, end []byte, d Drop) (dropped int64, next []byte, err error) {
	keys, rules := keyspace.Of(key, end), []*Rule{rule}
	if rule == nil {
		rules = w.Rules.overlapping(keys)
	}
	lists, next, err := w.firstLists(rules, keys)
	if err != nil {
		return 0, nil, err
	}
	var counted int64 // what the current key has added to dropped
	for i, l := range lists {
		if i > 0 && !bytes.Equal(l.key, lists[i-1].key) {
			if d.WholeKeys && w.budget.StepRows <= 0 {
				return dropped, l.key, nil
			}
			counted = 0
		}
		n, done, err := w.dropFrom(l, d)
		if err != nil {
			return 0, nil, err
		}
		if n > counted {
			dropped += n - counted
			counted = n
		}
		if !done {
			return dropped, l.key, nil
		}
	}
	return dropped, next, nil
}

// DropsAtOnce reports whether a single call of Drop is certain to finish the given range of keys in a retention rule.
func (w *Writer) DropsAtOnce(rule *Rule, key, end []byte) (bool, error) {
	lists, next, err := w.firstLists([]*Rule{rule}, keyspace.Of(key, end))
	var rows int64
	for _, l := range lists {
		rows += l.rows()
	}
	return next == nil && rows <= int64(w.budget.StepRows), err
}

// firstLists returns the version lists of the first keys of a range in several retention rules, sorted by key. It returns every
// list whose key is less than next, and chooses next so that there are about WriteLimits.StepRows lists. next is nil if the lists
// reach the end of the range.
//
// For example, with a limit of 3, one rule has lists for a, c and e, and another for a, b and c. Merged, they are a,
// a, b, c, c, e. The result is a, a, b, and next is c. The lists of one key are never separated.
func (w *Writer) firstLists(rules []*Rule, keys keyspace.Range) (lists []*list, next []byte, err error) {
	for _, r := range rules {
		some, stop, err := w.collect(r, keys, false, w.limits.StepRows)
		if err != nil {
			return nil, nil, err
		}
		lists = append(lists, some...)
		slices.SortStableFunc(lists, func(a, b *list) int { return bytes.Compare(a.key, b.key) })
		for n := w.limits.StepRows; n < len(lists); n++ {
			if !bytes.Equal(lists[n].key, lists[n-1].key) {
				if stop == nil || bytes.Compare(lists[n].key, stop) < 0 {
					stop = lists[n].key
				}
				break
			}
		}
		if stop != nil {
			next, keys.Upper = stop, stop
			lists = slices.DeleteFunc(lists, func(l *list) bool { return !keys.Contains(l.key) })
		}
	}
	return lists, next, nil
}

// dropFrom removes the versions that d selects from one key's list. It returns false if the step's budget of rows ran out before
// the list was finished.
func (w *Writer) dropFrom(l *list, d Drop) (dropped int64, done bool, err error) {
	if d.Match != nil && !d.Match(l.key) {
		return 0, true, nil
	}
	if !d.Markers {
		d.Keep = max(d.Keep, 1)
	}
	defer func(first int64) {
		if err == nil && w.mayExpose(l, first) {
			err = w.scheduleOldest(l)
		}
		w.save(l)
	}(l.first)
	for ; l.rows() > 0 && l.length() > d.Keep; dropped++ {
		if d.Before > 0 {
			v, err := w.versionAt(l, 0)
			if err != nil || v.Mod >= d.Before {
				return dropped, true, err
			}
		}
		if w.budget.StepRows <= 0 && !d.WholeKeys {
			return dropped, false, nil
		}
		w.budget.StepRows--
		l.rule = w.edit(l.rule)
		if err := w.dropOldest(l); err != nil {
			return 0, false, err
		}
	}
	return dropped, true, nil
}
