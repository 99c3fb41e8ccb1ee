package retention

import "github.com/kvorum/kvorum/libs/shared/keyspace"

// Previous returns the newest retained version of a key from before a revision, or nil if no retention rule has one.
func (r *Reader) Previous(key []byte, revision int64) (*Version, error) {
	for _, rule := range r.Rules.Covering(nil, key) {
		l, err := r.list(rule, key)
		if err != nil {
			return nil, err
		}
		v, err := r.newest(l, func(v *Version) bool { return v.Mod < revision })
		if err != nil || v != nil {
			return v, err
		}
	}
	return nil, nil
}

// Keeps reports whether any retention rule has the value that a key got in a revision, and that has since been replaced.
func (r *Reader) Keeps(key []byte, revision int64) (bool, error) {
	for _, rule := range r.Rules.Covering(nil, key) {
		l, err := r.list(rule, key)
		if err != nil {
			return false, err
		}
		v, err := r.newest(l, func(v *Version) bool { return v.Mod <= revision })
		if err != nil || (v != nil && v.Mod == revision && !v.Deleted) {
			return err == nil, err
		}
	}
	return false, nil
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

// Complete reports whether a single retention rule has every version of a range, from the creation of each key on. That rule must
// already have existed at the revision given by since. Keys that were deleted before the rule was set are disregarded.
func (r *Reader) Complete(key, end []byte, since int64) (bool, error) {
	keys := keyspace.Of(key, end)
	for _, rule := range r.Rules.containing(keys) {
		if rule.Forgotten.Revision > 0 || rule.Since.Revision > since {
			continue
		}
		complete := true
		err := r.lists(rule, keys, true, func(l *list) (bool, error) {
			oldest, err := r.versionAt(l, 0)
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

// CompleteAfter reports whether a single retention rule has every version of a range that is later than a revision, and the
// version that each key had at that revision. At is then exact for that revision and all later ones.
func (r *Reader) CompleteAfter(key, end []byte, revision int64) (bool, error) {
	keys := keyspace.Of(key, end)
	rule := r.Rules.oldest(keys)
	if rule == nil || revision < rule.knowsKeysSince().Revision {
		return false, nil
	}
	complete := true
	err := r.lists(rule, keys, true, func(l *list) (bool, error) {
		oldest, err := r.versionAt(l, 0)
		complete = oldest != nil && l.gone.Revision <= revision && (oldest.Mod <= revision || oldest.creates())
		return complete, err
	})
	return complete, err
}

// beginWithCreations looks for history that a retention rule set at the given revision would lack. It examines the rules that
// were set earlier. It returns false if one of them has a key in the range whose oldest retained version is at or before that
// revision, and is not the key's creation.
func (r *Reader) beginWithCreations(keys keyspace.Range, revision int64) (bool, error) {
	for _, rule := range r.Rules.overlapping(keys) {
		if rule.Since.Revision >= revision {
			continue
		}
		all := true
		err := r.lists(rule, keys, false, func(l *list) (bool, error) {
			oldest, err := r.versionAt(l, 0)
			all = oldest == nil || oldest.Mod > revision || oldest.creates()
			return all, err
		})
		if err != nil || !all {
			return false, err
		}
	}
	return true, nil
}

// knowsKeysSince returns the moment from which on the rule has a record of every key that has existed under its prefix.
func (r *Rule) knowsKeysSince() Moment {
	if r.Forgotten.Revision > r.Since.Revision {
		return r.Forgotten
	}
	return r.Since
}

// oldest returns, among the retention rules that cover a whole range, the one with the earliest knowsKeysSince, or nil.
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
	// ByTime says that Revision was derived from a time by RevisionAt. If a key was created after Revision, it is then known to
	// have been absent at that time only if the time of its creation is known.
	ByTime bool
}

// stateIn returns the record that the key of the version list l had at an instant, or nil if the key did not exist then. known is
// false if the retained versions cannot tell.
//
// For example, a key was created at revision 4, updated at 6 and 8, and deleted at 11. The rule was set at revision
// 1, and the list still has the put of 8 and the marker:
//
//	revision  result    reason
//	12        nil       the newest version by then is the marker
//	9         put of 8  it is the newest version by then
//	7         unknown   the key existed, but that version has been removed
//	3         nil       the oldest version says that the key was created later
func (r *Reader) stateIn(l *list, at Instant) (v *Version, known bool, err error) {
	revision := at.Revision
	v, err = r.newest(l, func(v *Version) bool { return v.Mod <= revision })
	switch {
	case err != nil:
		return nil, false, err
	case v != nil && v.Deleted:
		return nil, true, nil
	case v != nil:
		return v, true, nil
	}
	// All retained versions are after the revision. If the rule may lack a delete marker from after the revision, the key may
	// have existed then and have been deleted since without a trace.
	if revision < max(l.rule.knowsKeysSince().Revision, l.gone.Revision) {
		return nil, false, nil
	}
	// The rule lacks no delete marker from after the revision. So the key existed at the revision only if the create revision of
	// its oldest retained version is not later.
	oldest, err := r.versionAt(l, 0)
	if err != nil || oldest == nil || oldest.Create == 0 {
		return nil, true, err
	}
	createdLater := oldest.Create > revision
	creationHasTime := oldest.Create == oldest.Mod || oldest.Create == l.created.Revision
	return nil, createdLater && (creationHasTime || !at.ByTime), nil
}

// state calls stateIn for each rule that covers the key, and returns the first known result. A key that has not changed since the
// instant needs no rule.
func (r *Reader) state(key []byte, at Instant) (v *Version, known bool, err error) {
	live, err := r.live.Get(key)
	if err != nil || (live != nil && live.Mod <= at.Revision) {
		return live, true, err
	}
	for _, rule := range r.Rules.Covering(nil, key) {
		l, err := r.list(rule, key)
		if err != nil {
			return nil, false, err
		}
		l.live = live
		v, known, err := r.stateIn(l, at)
		if err != nil || known {
			return v, known, err
		}
	}
	return nil, false, nil
}

// At calls fn with the records that a range had at an instant, in key order, until fn returns false.
//
// If the state of a key is not known, At stops there, sets exact to false, and returns that key in unknown. If no single
// retention rule has tracked all keys of the range since the instant, a key could be missing without a trace. At then returns
// false at once, without a key.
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

// RevisionAt turns a time into a revision for At. It considers the revisions that the retention rules have recorded for a range,
// and returns the newest whose time is at or before the given time, or 0 if there is none.
//
// The store may have had a later revision at that time. But if At, with ByTime set, is exact for the returned revision, the range
// was the same at both revisions. That is because At is not exact if a change before the time could be missing from the retained
// versions.
func (r *Reader) RevisionAt(key, end []byte, time int64) (revision int64, err error) {
	keys := keyspace.Of(key, end)
	consider := func(m Moment) {
		if m.Time != 0 && m.Time <= time {
			revision = max(revision, m.Revision)
		}
	}
	if keys.Single() {
		v, err := r.live.Get(key)
		if err != nil {
			return 0, err
		}
		if v != nil {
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
