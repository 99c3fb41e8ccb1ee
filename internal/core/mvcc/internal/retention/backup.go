package retention

import (
	"encoding/binary"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Saved is one item of a retention rule's data in a backup. The items of a key are numbered. Item 0 records what was removed from
// the key's list of versions, and is omitted if there is nothing to record. Item i + 1 is the list's i-th stored version.
type Saved struct {
	Key []byte
	// Row is nil in item 0.
	Row *Version
	// Gone and Created are set only in item 0. Gone is the newest delete marker, and Created the newest creation of the key, that
	// the rule has removed from the key's list of versions.
	Gone, Created Moment
}

// Place is the cursor at which the backup of a retention rule continues. The zero Place is the beginning.
type Place struct {
	Key  []byte
	Item uint64 // the number of the next item of Key
}

// Append encodes the place.
func (p Place) Append(b []byte) []byte {
	return append(binary.BigEndian.AppendUint64(b, p.Item), p.Key...)
}

// placeOf is the inverse of Place.Append. It returns the zero Place if b is too short.
func placeOf(b []byte) Place {
	if len(b) < 8 {
		return Place{}
	}
	return Place{Key: b[8:], Item: binary.BigEndian.Uint64(b)}
}

// Save calls fn with the backup items of a retention rule in order, beginning at the cursor from. If fn declines an item, Save
// returns the cursor of that item. After the last item it returns nil.
func (r *Reader) Save(rule *Rule, from Place, fn func(Saved) (taken bool, err error)) (next *Place, err error) {
	err = r.lists(rule, keyspace.Range{Lower: from.Key}, false, func(l *list) (bool, error) {
		for i := from.Item; i <= uint64(l.rows()); i++ {
			item := Saved{Key: l.key, Gone: l.gone, Created: l.created}
			if i > 0 {
				v, err := r.versionAt(l, int64(i-1))
				if err != nil {
					return false, err
				}
				item = Saved{Key: l.key, Row: v}
			} else if l.gone == (Moment{}) && l.created == (Moment{}) {
				continue
			}
			taken, err := fn(item)
			if err != nil || !taken {
				next = &Place{l.key, i}
				return false, err
			}
		}
		from.Item = 0
		return true, nil
	})
	return next, err
}

// LoadRule adds a retention rule from a backup to a state that already has all keys. It ignores the saved counts, because loading
// computes them again.
func (w *Writer) LoadRule(saved Rule) error {
	r := w.create(Rule{
		Prefix: saved.Prefix, Bucket: saved.Bucket, Policy: saved.Policy, Since: saved.Since, Forgotten: saved.Forgotten, Last: saved.Last,
		Purging: saved.Purging,
	})
	w.changed(r)
	if err := w.pass(r); err != nil {
		return err
	}
	r.requestPass() // the backup may have been taken before a background pass over the rule's keys was finished
	return nil
}

// Load adds the next item from a backup to a retention rule that LoadRule has added.
func (w *Writer) Load(rule *Rule, item Saved) error {
	l, err := w.list(w.edit(rule), item.Key)
	if err != nil {
		return err
	}
	defer w.save(l)
	v := item.Row
	if v == nil {
		l.gone, l.created = item.Gone, item.Created
		return nil
	}
	live, err := w.live.Get(item.Key)
	if err != nil {
		return err
	}
	w.append(l, v)
	l.rule.Last = max(l.rule.Last, v.Mod) // the saved Last can be too low: see Rule.Through
	if live == nil {
		w.setMarker(l, v)
	}
	l.due = earliest(l.due, l.rule.expiry(v, v.Deleted && live == nil))
	return nil
}
