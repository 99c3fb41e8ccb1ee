package retention

import "github.com/kvorum/kvorum/internal/core/store"

// Marking is what a bucket's command specifies about the markers that record its deletes. It affects only the bucket's retention
// rule, and not the rules that administrators have set.
type Marking struct {
	Purge     bool  // the key's earlier versions are removed, and only the marker stays
	NoMarker  bool  // all versions of the key are removed, and no marker stays
	Bulk      bool  // with NoMarker: use a faster way to remove the versions, which has a different effect on the digest
	TTLMillis int64 // if it is not 0, the marker is kept this long, whatever the policy says
}

// dropsPerWrite bounds how many old versions one write removes from a key that has too many. A write adds up to two versions, so
// removing three makes the key's list shrink after the retention rule's limit was lowered. The rule's background pass removes the
// rest.
const dropsPerWrite = 3

// Record adds a change of the current command to the key's list of versions in each retention rule that covers the key. The
// Writer's liveSource must already show the change.
func (w *Writer) Record(change *Version, m Marking) error {
	w.covering = w.Rules.Covering(w.covering[:0], change.Key)
	for _, r := range w.covering {
		if w.rows.largeDelete != nil {
			w.rows.largeDelete.current = len(w.rows.largeDelete.muts)
		}
		l, err := w.surveyedList(w.edit(r), change.Key)
		if err != nil {
			return err
		}
		marking := m
		if change.Expired { // the expiry of a purged key leaves no marker
			hidden, err := w.replacesHidden(l.rule, l.key)
			if err != nil {
				return err
			}
			if hidden {
				marking = Marking{NoMarker: true, Bulk: true}
			}
		}
		if err := w.record(l, *change, marking); err != nil {
			return err
		}
	}
	return nil
}

// record adds a change to a key's list of versions in one retention rule. Growth predicts how many bytes this adds, so the two
// methods must agree.
//
// For example, a rule keeps 3 versions, a key has the rows v1 and v2 and the live record v3, and the change deletes
// it. First v3 gets a row. Then v1 is removed, because only 2 versions may precede the change. Last, the marker gets
// a row, and the list is v2, v3, marker.
func (w *Writer) record(l *list, change Version, m Marking) error {
	r := l.rule
	wasDeleted, firstBefore := l.deleted, l.first
	keep := r.Policy.Versions - 1 // how many versions may precede the change
	drops := int64(dropsPerWrite) // how many rows may be removed
	if r.Bucket && change.Deleted {
		change.Purged = change.Purged || m.Purge
		change.TTL = m.TTLMillis
		if change.Purged || change.Expired || m.NoMarker {
			keep, drops = 0, l.rows()
		}
	}

	// The key's newest version is no longer the newest. If that is a delete marker, it has its row already.
	w.setMarker(l, nil)
	if change.Deleted || change.Version > 1 {
		// The replaced record need not be retained if the rule keeps no earlier versions. But if older versions remain for now,
		// leaving it out would make a gap in the key's history.
		needsRow := keep > 0 || l.rows() > drops
		if err := w.replace(l, change.Mod, needsRow); err != nil {
			return err
		}
	}

	for ; drops > 0 && l.rows() > keep; drops-- {
		if err := w.dropOldest(l); err != nil {
			return err
		}
	}
	// A marker that is no longer the newest version now has the age limits of earlier versions.
	if wasDeleted || w.mayExpose(l, firstBefore) {
		if err := w.scheduleOldest(l); err != nil {
			return err
		}
	}

	// The change becomes the newest version.
	r.Last = change.Mod
	if r.Bucket && change.Deleted && m.Bulk { // the same result as the code below, without writing and then deleting the marker
		if change.Mod > r.Forgotten.Revision {
			r.Forgotten, w.rulesChanged = Moment{change.Mod, change.Time}, true
		}
		l.gone, l.created = Moment{}, Moment{}
		w.save(l)
		return nil
	}
	if change.Deleted {
		change.Replaced = change.Time
		w.append(l, &change)
		w.setMarker(l, &change)
		l.due = earliest(l.due, r.expiry(&change, true))
	} else if r.tracks(&change) {
		w.countLive(r, &change, 1)
	}
	if r.Bucket && change.Deleted && m.NoMarker { // removing the marker records the deletion in Rule.Forgotten
		if err := w.dropOldest(l); err != nil {
			return err
		}
	}
	w.save(l)
	return nil
}

// replace handles the live record that a change at the given revision has replaced, if there was one. It takes the record out of
// a bucket's counts and revision index, and retains it as an earlier version if archive is set.
func (w *Writer) replace(l *list, revision int64, archive bool) error {
	if !archive && !l.rule.tracksNew && !l.rule.adopted(l.key) {
		return nil
	}
	prev, err := w.live.Replaced(l.key, !archive)
	if err != nil || prev == nil || l.rule.Hides(prev) {
		return err
	}
	if l.rule.tracks(prev) {
		w.countLive(l.rule, prev, -1)
	}
	if !archive {
		return nil
	}
	return w.archive(l, *prev, prev.Mod == revision)
}

// archive retains a live record that is being replaced, as a row of the retention rule. The value is copied if it fits into the
// budget, or if it is small and space is low. Otherwise the row refers to the value in the store's history, and holdValue keeps
// that history from being discarded.
//
// transient says that the current command has also put the record. The store then has no version from which a sweep
// could copy the value, so it is always copied.
func (w *Writer) archive(l *list, v Version, transient bool) error {
	v.Replaced = w.now
	before := w.ts - 1 // as of this TS, the key still has the replaced value
	copyNow := transient || v.Size <= int64(w.budget.CopyBytes) || (w.Rules.low && v.Size <= smallBytes)
	if copyNow {
		if int64(len(v.Value)) != v.Size {
			var err error
			if v.Value, err = w.live.Value(v.Key, before); err != nil {
				return err
			}
		}
		w.budget.CopyBytes -= int(v.Size)
	} else {
		v.valueAt, v.Value = before, nil
		w.holdValue(l.rule, before)
	}
	w.append(l, &v)
	l.due = earliest(l.due, l.rule.expiry(&v, false))
	return nil
}

// holdValue keeps the store from discarding its state as of the timestamp at, until a background pass has copied the rule's
// values from that state.
func (w *Writer) holdValue(r *Rule, at store.TS) {
	r.hold = earliest(r.hold, at)
	mayBeMissed := r.requestPass()
	if mayBeMissed {
		r.nextHold = earliest(r.nextHold, at)
	}
	w.rulesChanged = true
}

// append adds v as the newest row of a key's list of versions. It also updates the rule's counts and, for a bucket, the revision
// index.
func (w *Writer) append(l *list, v *Version) {
	r := l.rule
	v.rule, v.number = r.id, l.next
	v.Owned = v.Owned && w.OwnedPuts
	v.inExpiries = v.Expired && r.Bucket && w.OwnedPuts
	l.next++
	if v.valueAt == 0 && l.firstUncopied == v.number {
		l.firstUncopied = l.next
	}
	w.writeVersion(v)
	if r.Bucket {
		w.writeEmpty(indexKey(r.id, v.Position(), v.Key))
	}
	w.count(r, v, 1)
	w.digest(effectKept, v.Key, int64(r.id), v.Mod, v.Sub, v.Replaced, v.TTL, packBits(v.Deleted, v.Expired, v.Purged, v.Owned, v.inExpiries))
}

// writeVersion writes a version's row and the chunks of its value.
func (w *Writer) writeVersion(v *Version) {
	c, stateKey := encoder(64+len(v.Author)+len(v.Note)+min(len(v.Value), InlineBytes)), versionKey(v.rule, v.Key, v.number)
	v.fields(&c)
	w.write(stateKey, c.seal(stateKey))
	for n := range v.chunks() {
		data := v.Value[n*chunkBytes : min((n+1)*chunkBytes, len(v.Value))]
		c, stateKey := encoder(len(data)), chunkKey(v.rule, v.Key, v.number, n)
		c.b = append(c.b, data...)
		w.write(stateKey, c.seal(stateKey))
	}
}

// dropOldest removes the oldest row of a key's list of versions, which must have a row. If that row is a delete marker or the
// key's creation, the list's head records it, so that reads of the past know where the retained history ends. If the row was the
// last one of a deleted key, the list disappears, and Rule.Forgotten records that.
func (w *Writer) dropOldest(l *list) error {
	v, err := w.versionAt(l, 0)
	if err != nil {
		return err
	}
	r := l.rule
	w.write(versionKey(r.id, l.key, v.number), nil)
	for n := range v.chunks() {
		w.write(chunkKey(r.id, l.key, v.number, n), nil)
	}
	if r.Bucket {
		w.write(indexKey(r.id, v.Position(), v.Key), nil)
	}
	if v.Deleted {
		l.gone = Moment{v.Mod, v.Time}
	} else if v.Create == v.Mod {
		l.created = Moment{v.Mod, v.Time}
	}
	if v.valueAt != 0 && !r.removed && (!r.passing || r.nextHold != 0) {
		r.requestPass() // a pass may have skipped this uncopied value, and only another pass clears Rule.hold
	}
	l.first++
	r.deletedRows++
	l.firstUncopied = max(l.firstUncopied, l.first)
	w.count(r, v, -1)
	w.digest(effectDropped, l.key, int64(r.id), v.Mod)
	if l.deleted && l.rows() == 0 {
		if v.Mod > r.Forgotten.Revision {
			r.Forgotten, w.rulesChanged = l.gone, true
		}
		w.setMarker(l, nil)
		l.gone, l.created = Moment{}, Moment{}
	}
	return nil
}

// setMarker records in a list's head and in the rule's counts that the key's newest version is this delete marker. For nil, it
// records that the newest version is not a marker.
func (w *Writer) setMarker(l *list, marker *Version) {
	deleted := marker != nil
	expired := deleted && marker.inExpiries
	l.rule.Deleted += packBits(deleted) - packBits(l.deleted)
	l.rule.Expiries.Keys += packBits(expired) - packBits(l.expired)
	l.deleted, l.expired = deleted, expired
}

// countLive adds a live record to the counts and the revision index of a bucket's rule if n is 1, and removes it if n is -1.
func (w *Writer) countLive(r *Rule, v *Version, n int64) {
	r.Counts.Versions += n
	r.Keys += n
	r.Bytes += n * v.bytes()
	r.LiveBytes += n * v.bytes()
	stateKey := indexKey(r.id, v.Position(), v.Key)
	if n < 0 {
		w.write(stateKey, nil)
		r.deletedRows++
		return
	}
	w.writeEmpty(stateKey)
	r.Last = max(r.Last, v.Mod)
}

// mayExpose reports whether old versions were removed from a key's list in a bucket. first is the number that the list's oldest
// row had before. The new oldest row may be a delete marker with a time to live of its own, so the caller must then schedule the
// list's expiry again.
func (w *Writer) mayExpose(l *list, first int64) bool {
	return w.ExpireEarlierMarkers && l.rule.Bucket && l.first != first
}

// scheduleOldest lowers l.due, the time at which a sweep must next trim the key's list, to the expiry of the list's oldest row,
// if that is earlier. It does nothing if that row is the key's newest version.
func (w *Writer) scheduleOldest(l *list) error {
	if l.length() < 2 {
		return nil
	}
	v, err := w.versionAt(l, 0)
	if err == nil {
		l.due = earliest(l.due, l.rule.expiry(v, false))
	}
	return err
}

// save writes the head row of a key's list of versions, and moves the key's entry in the expiry queue, if they have changed.
// Every change of a list must end with a call of save.
func (w *Writer) save(l *list) {
	r := l.rule
	if l.rows() == 0 {
		l.head = head{gone: l.gone, created: l.created}
	}
	if l.head == l.storedHead {
		return
	}
	if l.due != l.storedHead.due {
		r.queued += packBits(l.due != 0) - packBits(l.storedHead.due != 0)
		if l.storedHead.due != 0 {
			w.write(expiryKey(r.id, l.storedHead.due, l.key), nil)
		}
		if l.due != 0 {
			w.writeEmpty(expiryKey(r.id, l.due, l.key))
			r.due = earliest(r.due, l.due)
		}
	}
	stateKey := headKey(r.id, l.key)
	l.storedHead = l.head
	if l.head == (head{}) {
		w.write(stateKey, nil)
		return
	}
	c := encoder(32)
	l.fields(&c)
	w.write(stateKey, c.seal(stateKey))
}
