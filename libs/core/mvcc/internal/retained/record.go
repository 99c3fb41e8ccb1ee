package retained

// Marking is what a bucket's command specifies about the markers of its deletes. It does not
// affect an administrator's rules.
type Marking struct {
	Purge     bool  // remove the key's earlier versions
	NoMarker  bool  // remove the key's whole list
	TTLMillis int64 // if not 0, how long the marker is kept, whatever the policy says
}

// dropsPerWrite bounds the rows that a write removes from a list that is too long. One more
// than it adds lets the list shrink after the rule was lowered; the rule's pass does the rest.
const dropsPerWrite = 3

// Record adds a change of the current command to the lists of its key.
func (w *Writer) Record(change *Version, m Marking) error {
	w.covering = w.Rules.Covering(w.covering[:0], change.Key)
	for _, r := range w.covering {
		if b := w.rows.bulk; b != nil {
			b.current = len(b.muts)
		}
		l, err := w.list(w.edit(r), change.Key)
		if err == nil {
			err = w.record(l, *change, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// record must agree with Growth.
func (w *Writer) record(l *list, change Version, m Marking) error {
	r, wasDeleted, first := l.rule, l.deleted, l.first
	keep, drops := r.Policy.Versions-1, int64(dropsPerWrite) // of the versions before the change
	if r.Bucket && change.Deleted {
		change.Purged, change.TTL = change.Purged || m.Purge, m.TTLMillis
		if change.Purged || change.Expired || m.NoMarker {
			keep, drops = 0, l.rows()
		}
	}
	w.setMarker(l, nil)
	if change.Deleted || change.Version > 1 {
		// If older rows remain for now, leaving out the replaced version would make a gap.
		if err := w.replace(l, change.Mod, keep > 0 || l.rows() > drops); err != nil {
			return err
		}
	}
	for ; drops > 0 && l.rows() > keep; drops-- {
		if err := w.dropOldest(l); err != nil {
			return err
		}
	}
	if wasDeleted || w.mayExpose(l, first) { // the old marker now has the age limits of earlier versions
		if err := w.scheduleOldest(l); err != nil {
			return err
		}
	}
	r.Last = change.Mod
	if change.Deleted {
		change.Replaced = change.Time
		w.append(l, &change)
		w.setMarker(l, &change)
		l.due = earliest(l.due, r.expiry(&change, true))
	} else if r.tracks(l.key) {
		w.countLive(r, &change, 1)
	}
	if r.Bucket && change.Deleted && m.NoMarker {
		if err := w.dropOldest(l); err != nil {
			return err
		}
	}
	w.save(l)
	return nil
}

// replace accounts for the live record that a change of the given revision has replaced, if there was one.
func (w *Writer) replace(l *list, revision int64, archive bool) error {
	tracked := l.rule.tracks(l.key)
	if !tracked && !archive {
		return nil
	}
	prev, err := w.live.Replaced(l.key, !archive)
	if err != nil || prev == nil {
		return err
	}
	if tracked {
		w.countLive(l.rule, prev, -1)
	}
	if !archive {
		return nil
	}
	return w.archive(l, *prev, prev.Mod == revision)
}

// archive appends a live record that is being replaced. transient says that the current command has also
// put it. Then the store has no version from which a sweep could copy the value, so it is copied at once.
func (w *Writer) archive(l *list, v Version, transient bool) (err error) {
	v.Replaced = w.now
	switch before := w.ts - 1; {
	case !transient && v.Size > int64(w.left.CopyBytes) && (!w.Rules.low || v.Size > smallBytes):
		v.at, v.Value = before, nil
		r := l.rule
		r.hold = earliest(r.hold, before)
		if r.requestPass() {
			r.holdAgain = earliest(r.holdAgain, before)
		}
		w.reshaped = true
	case int64(len(v.Value)) != v.Size:
		if v.Value, err = w.live.Value(v.Key, before); err != nil {
			return err
		}
		fallthrough
	default:
		w.left.CopyBytes -= int(v.Size)
	}
	w.append(l, &v)
	l.due = earliest(l.due, l.rule.expiry(&v, false))
	return nil
}

// append adds a row at the new end of a list.
func (w *Writer) append(l *list, v *Version) {
	r := l.rule
	v.rule, v.number = r.id, l.next
	v.Owned = v.Owned && w.Version7
	v.tallied = v.Expired && r.Bucket && w.Version7
	l.next++
	if v.at == 0 && l.copied == v.number {
		l.copied = l.next
	}
	w.writeVersion(v)
	if r.Bucket {
		w.writeEmpty(indexKey(r.id, v.Position(), v.Key))
	}
	w.count(r, v, 1)
	w.digest(effectKept, v.Key, int64(r.id), v.Mod, v.Sub, v.Replaced, v.TTL, bits(v.Deleted, v.Expired, v.Purged, v.Owned, v.tallied))
}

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

// dropOldest removes the row at the old end of a list.
func (w *Writer) dropOldest(l *list) error {
	v, err := w.at(l, 0)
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
	if v.at != 0 && !r.removed && (!r.passing || r.holdAgain != 0) {
		r.requestPass() // a pass may have skipped the value, and only another one ends the hold
	}
	l.first++
	r.churn++
	l.copied = max(l.copied, l.first)
	w.count(r, v, -1)
	w.digest(effectDropped, l.key, int64(r.id), v.Mod)
	if l.deleted && l.rows() == 0 {
		if v.Mod > r.Forgotten.Revision {
			r.Forgotten, w.reshaped = l.gone, true
		}
		w.setMarker(l, nil)
		l.gone, l.created = Moment{}, Moment{}
	}
	return nil
}

// setMarker records that the newest version of a list is this marker, or for nil that it is none.
func (w *Writer) setMarker(l *list, marker *Version) {
	deleted := marker != nil
	expired := deleted && marker.tallied
	l.rule.Deleted += bits(deleted) - bits(l.deleted)
	l.rule.Expiries.Keys += bits(expired) - bits(l.expired)
	l.deleted, l.expired = deleted, expired
}

// countLive adds a live record to a bucket's counts and index, or for -1 removes it.
func (w *Writer) countLive(r *Rule, v *Version, n int64) {
	r.Counts.Versions += n
	r.Keys += n
	r.Bytes += n * v.bytes()
	r.LiveBytes += n * v.bytes()
	if stateKey := indexKey(r.id, v.Position(), v.Key); n < 0 {
		w.write(stateKey, nil)
		r.churn++
	} else {
		w.writeEmpty(stateKey)
		r.Last = max(r.Last, v.Mod)
	}
}

// mayExpose reports whether a list that began at first may now begin with a marker that has a TTL.
func (w *Writer) mayExpose(l *list, first int64) bool {
	return w.ExpireEarlierMarkers && l.rule.Bucket && l.first != first
}

// scheduleOldest moves the list's due time forward to the expiry of its oldest row.
func (w *Writer) scheduleOldest(l *list) error {
	if l.length() < 2 {
		return nil
	}
	v, err := w.at(l, 0)
	if err == nil {
		l.due = earliest(l.due, l.rule.expiry(v, false))
	}
	return err
}

// save writes a list's head and its entry in the expiry queue.
func (w *Writer) save(l *list) {
	r := l.rule
	if l.rows() == 0 {
		l.head = head{gone: l.gone, created: l.created}
	}
	if l.head == l.stored {
		return
	}
	if l.due != l.stored.due {
		r.queued += bits(l.due != 0) - bits(l.stored.due != 0)
		if l.stored.due != 0 {
			w.write(expiryKey(r.id, l.stored.due, l.key), nil)
		}
		if l.due != 0 {
			w.writeEmpty(expiryKey(r.id, l.due, l.key))
			r.due = earliest(r.due, l.due)
		}
	}
	stateKey := headKey(r.id, l.key)
	l.stored = l.head
	if l.head == (head{}) {
		w.write(stateKey, nil)
		return
	}
	c := encoder(32)
	l.fields(&c)
	w.write(stateKey, c.seal(stateKey))
}
