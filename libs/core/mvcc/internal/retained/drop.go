package retained

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// Drop says which versions of each key Writer.Drop removes. It never removes a live record.
type Drop struct {
	Keep    int64 // so many of the newest stay, the live record or marker included
	Before  int64 // if not 0, versions from this revision on stay
	Markers bool  // the marker of a deleted key can go too; otherwise it stays like a live record
	// WholeKeys ends a step only between keys, even if one has more rows than a step removes.
	WholeKeys bool
	// Match, if not nil, says which keys of the range are meant.
	Match func(key []byte) bool
}

// Drop removes versions of a range from one rule, or from all if rule is nil. It returns their
// number, and the key at which another command must continue, or nil.
func (w *Writer) Drop(rule *Rule, key, end []byte, d Drop) (dropped int64, next []byte, err error) {
	keys, rules := keyspace.Of(key, end), []*Rule{rule}
	if rule == nil {
		rules = w.Rules.overlapping(keys)
	}
	lists, next, err := w.firstLists(rules, keys)
	if err != nil {
		return 0, nil, err
	}
	var ofKey int64 // a version that several rules keep counts once
	for i, l := range lists {
		if i > 0 && !bytes.Equal(l.key, lists[i-1].key) {
			ofKey = 0
			if d.WholeKeys && w.left.StepRows <= 0 {
				return dropped, l.key, nil
			}
		}
		n, done, err := w.dropFrom(l, d)
		if err != nil {
			return 0, nil, err
		}
		dropped, ofKey = dropped+max(n-ofKey, 0), max(ofKey, n)
		if !done {
			return dropped, l.key, nil
		}
	}
	return dropped, next, nil
}

// firstLists returns, in key order, all lists of the rules before next, which it chooses so that
// they are of at most about StepRows keys. The rules are sorted by prefix.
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

// dropFrom returns false if the budget ran out before the list was finished.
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
			if v, err := w.at(l, 0); err != nil || v.Mod >= d.Before {
				return dropped, true, err
			}
		}
		if w.left.StepRows <= 0 && !d.WholeKeys {
			return dropped, false, nil
		}
		w.left.StepRows--
		l.rule = w.edit(l.rule)
		if err := w.dropOldest(l); err != nil {
			return 0, false, err
		}
	}
	return dropped, true, nil
}
