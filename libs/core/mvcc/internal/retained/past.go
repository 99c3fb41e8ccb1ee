package retained

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api"
)

// Earlier offers top the rows of all rules that are in a range and before a position. It first offers
// the newest of each key, since only the keys that top then selects can have further rows to select.
func (r *Reader) Earlier(key, end []byte, before api.Position, top *Top) error {
	keys := keyspace.Of(key, end)
	old := func(v *Version) bool { return before.After(v.Position()) }
	for _, rule := range r.Rules.overlapping(keys) {
		err := r.lists(rule, keys, false, func(l *list) (bool, error) {
			v, err := r.newest(l, old)
			if v != nil {
				top.Add(v)
			}
			return true, err
		})
		if err != nil {
			return err
		}
	}
	selected, _ := top.Result()
	seen := map[string]bool{}
	for _, v := range slices.Clone(selected) {
		if seen[string(v.Key)] || top.beyond(v) {
			continue
		}
		seen[string(v.Key)] = true
		for _, rule := range r.Rules.Covering(nil, v.Key) {
			if err := r.offerOlder(rule, v.Key, old, top); err != nil {
				return err
			}
		}
	}
	return nil
}

// offerOlder offers top the rows of a key that precede the newest one for which old is true.
func (r *Reader) offerOlder(rule *Rule, key []byte, old func(*Version) bool, top *Top) error {
	l, err := r.list(rule, key)
	if err != nil {
		return err
	}
	n, err := r.search(l, old)
	for more := true; err == nil && more && n > 1; n-- {
		var v *Version
		if v, err = r.at(l, n-2); err == nil {
			more = top.Add(v)
		}
	}
	return cmp.Or(err, r.live.Check())
}

// Previous returns the version that came before a change of a key, if a rule has it.
func (r *Reader) Previous(key []byte, revision int64) (*Version, error) {
	for _, rule := range r.Rules.Covering(nil, key) {
		l, err := r.list(rule, key)
		if err != nil {
			return nil, err
		}
		if v, err := r.newest(l, func(v *Version) bool { return v.Mod < revision }); err != nil || v != nil {
			return v, err
		}
	}
	return nil, nil
}

// containing returns the rules that cover all keys of a range.
func (s *Rules) containing(keys keyspace.Range) (rules []*Rule) {
	for _, rule := range s.Covering(nil, keys.Lower) {
		if rule.keys().Covers(keys) {
			rules = append(rules, rule)
		}
	}
	return rules
}

// Complete reports whether a rule that existed at a revision has every version of a range,
// from the creation of each key on. It disregards what was deleted before the rule was set.
func (r *Reader) Complete(key, end []byte, since int64) (bool, error) {
	keys := keyspace.Of(key, end)
	for _, rule := range r.Rules.containing(keys) {
		if rule.Forgotten.Revision > 0 || rule.Since.Revision > since {
			continue
		}
		complete := true
		err := r.lists(rule, keys, true, func(l *list) (bool, error) {
			oldest, err := r.at(l, 0)
			complete = oldest != nil && l.gone.Revision == 0 && oldest.creates()
			return complete, err
		})
		if err == nil && complete {
			complete, err = r.beginWithCreations(keys, rule.Since.Revision)
		}
		if err != nil || complete {
			return complete, err
		}
	}
	return false, nil
}

// beginWithCreations reports whether all lists of a range that begin at or before a revision
// begin with the creation of their key.
func (r *Reader) beginWithCreations(keys keyspace.Range, revision int64) (bool, error) {
	for _, rule := range r.Rules.overlapping(keys) {
		if rule.Since.Revision >= revision {
			continue
		}
		all := true
		err := r.lists(rule, keys, false, func(l *list) (bool, error) {
			oldest, err := r.at(l, 0)
			all = oldest == nil || oldest.Mod > revision || oldest.creates()
			return all, err
		})
		if err != nil || !all {
			return false, err
		}
	}
	return true, nil
}

// knowsKeysSince is the revision from which on the rule has a list for every key that existed.
func (r *Rule) knowsKeysSince() Moment {
	if r.Forgotten.Revision > r.Since.Revision {
		return r.Forgotten
	}
	return r.Since
}

// oldest returns the rule that covers a range and has known its keys the longest, or nil.
func (s *Rules) oldest(keys keyspace.Range) (oldest *Rule) {
	for _, rule := range s.containing(keys) {
		if oldest == nil || rule.knowsKeysSince().Revision < oldest.knowsKeysSince().Revision {
			oldest = rule
		}
	}
	return oldest
}

// Instant is a point in history.
type Instant struct {
	Revision int64
	// ByTime says that the revision stands for a time: see RevisionAt. A key that was created
	// after the revision is then known not to have existed only if its creation has a known time.
	ByTime bool
}

// stateIn returns the record that a list's key had at a revision, nil if it did not exist.
func (r *Reader) stateIn(l *list, at Instant) (v *Version, known bool, err error) {
	revision := at.Revision
	if v, err = r.newest(l, func(v *Version) bool { return v.Mod <= revision }); err != nil {
		return nil, false, err
	} else if v != nil && v.Deleted {
		return nil, true, nil
	} else if v != nil {
		return v, true, nil
	}
	if revision < max(l.rule.knowsKeysSince().Revision, l.gone.Revision) {
		return nil, false, nil
	}
	// No marker after the revision is missing, so the key can have existed only if its oldest
	// version is of a key that had been created by then.
	oldest, err := r.at(l, 0)
	if err != nil || oldest == nil || oldest.Create == 0 {
		return nil, true, err
	}
	timed := oldest.Create == oldest.Mod || oldest.Create == l.created.Revision
	return nil, oldest.Create > revision && (timed || !at.ByTime), nil
}

// state is stateIn for whichever rule knows it. A key that has not changed since needs none.
func (r *Reader) state(key []byte, at Instant) (v *Version, known bool, err error) {
	if v, err = r.live.Get(key); err != nil || v != nil && v.Mod <= at.Revision {
		return v, true, err
	}
	for _, rule := range r.Rules.Covering(nil, key) {
		l, err := r.list(rule, key)
		if err != nil {
			return nil, false, err
		}
		l.live = v
		if v, known, err := r.stateIn(l, at); err != nil || known {
			return v, known, err
		}
	}
	return nil, false, nil
}

// At calls fn with the records that a range had at a revision, in key order, until it returns
// false. It stops with exact false at the first key whose state is not known, and names it; or
// at once, if no one rule has covered the whole range since then.
func (r *Reader) At(key, end []byte, at Instant, fn func(*Version) (bool, error)) (exact bool, unknown []byte, err error) {
	keys := keyspace.Of(key, end)
	if keys.Empty() {
		return true, nil, nil
	}
	if keys.Single() {
		v, known, err := r.state(key, at)
		if err == nil && v != nil {
			_, err = fn(v)
		}
		return known, key, err
	}
	rule := r.Rules.oldest(keys)
	if rule == nil || at.Revision < rule.knowsKeysSince().Revision {
		return false, nil, nil
	}
	err = r.lists(rule, keys, true, func(l *list) (bool, error) {
		v, known, err := r.stateIn(l, at)
		if err == nil && !known {
			v, known, err = r.state(l.key, at)
		}
		if !known {
			unknown = l.key
		}
		if err != nil || v == nil {
			return known, err
		}
		return fn(v)
	})
	return unknown == nil, unknown, err
}

// RevisionAt returns the newest revision that the lists of a range show to be not after a time,
// 0 if there is none. If At is exact for it with ByTime, the range was the same at that time:
// At would not be exact if a change before the time could be missing from the lists.
func (r *Reader) RevisionAt(key, end []byte, time int64) (revision int64, err error) {
	keys := keyspace.Of(key, end)
	consider := func(m Moment) {
		if m.Time != 0 && m.Time <= time {
			revision = max(revision, m.Revision)
		}
	}
	if keys.Single() {
		if v, err := r.live.Get(key); err != nil {
			return 0, err
		} else if v != nil {
			consider(Moment{v.Mod, v.Time})
		}
	}
	oldest := r.Rules.oldest(keys)
	for _, rule := range r.Rules.overlapping(keys) {
		consider(rule.Since)
		consider(rule.Forgotten)
		err := r.lists(rule, keys, rule == oldest, func(l *list) (bool, error) {
			consider(l.gone)
			consider(l.created)
			v, err := r.newest(l, func(v *Version) bool { return v.Time <= time })
			if v != nil {
				consider(Moment{v.Mod, v.Time})
			}
			return true, err
		})
		if err != nil {
			return 0, err
		}
	}
	return revision, nil
}

// Records calls fn with the live records of a range until it returns false.
func (r *Reader) Records(key, end []byte, fn func(*Version) (bool, error)) error {
	if len(end) > 0 {
		return r.live.Scan(key, end, fn)
	}
	v, err := r.live.Get(key)
	if err == nil && v != nil {
		_, err = fn(v)
	}
	return err
}
