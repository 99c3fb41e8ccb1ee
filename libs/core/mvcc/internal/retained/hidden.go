package retained

// Deleting the keys of a large bucket takes many commands. Meanwhile its rule is Purging, and hides their live records:
// they are not counted, indexed or listed, and get no row when they are replaced. The purge has restarted the rule, so
// a hidden key has no head.

// Hides reports whether a live record, which may be nil, belongs to a key that the bucket's purge has yet to delete.
func (r *Rule) Hides(v *Version) bool {
	return r.Purging && v != nil && v.Owned && v.Mod <= r.Since.Revision
}

// HidesKey reports whether a key has a live record that a rule hides.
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

// EndPurge records that earlier commands have deleted all keys that a rule hides.
func (w *Writer) EndPurge(r *Rule) {
	r = w.edit(r)
	r.Purging = false
	w.changed(r)
}
