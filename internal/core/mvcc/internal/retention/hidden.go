package retention

// Deleting the keys of a large bucket takes many commands. Meanwhile the bucket's retention rule has Purging set, and hides the
// live records of those keys: they are not counted, indexed or listed, and are not retained when they are replaced. The purge has
// replaced the rule by an empty one, so a hidden key has no head row.

// Hides reports whether a live record, which may be nil, belongs to a key that the bucket's purge has yet to delete.
func (r *Rule) Hides(v *Version) bool {
	return r.Purging && v != nil && v.Owned && v.Mod <= r.Since.Revision
}

// HidesKey reports whether a key exists, but is hidden by a bucket's retention rule because a purge has yet to delete it.
func (r *Reader) HidesKey(rule *Rule, key []byte) (bool, error) {
	if !rule.Purging {
		return false, nil
	}
	v, err := r.live.Get(key)
	return rule.Hides(v), err
}

// replacesHidden is like HidesKey, as of before the current command.
func (w *Writer) replacesHidden(r *Rule, key []byte) (bool, error) {
	if !r.Purging {
		return false, nil
	}
	v, err := w.live.Replaced(key, true)
	return r.Hides(v), err
}

// EndPurge records that earlier commands have deleted all keys that a bucket's retention rule was hiding for a purge.
func (w *Writer) EndPurge(r *Rule) {
	r = w.edit(r)
	r.Purging = false
	w.changed(r)
}
