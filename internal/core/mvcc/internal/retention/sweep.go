package retention

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Sweep does one step of the retention rules' background work: it expires versions, continues passes over keys, and deletes the
// rows of removed rules. It also records whether space is low. If so, the step stops copying values after copyBytes.
func (w *Writer) Sweep(low bool, copyBytes int64) error {
	budget := w.limits
	if low {
		budget.CopyBytes = int(min(copyBytes, int64(budget.CopyBytes)))
	}
	w.setLow(low)
	w.copiesPaused = low && budget.CopyBytes <= 0
	w.rulesChanged = true
	var expiring, passing []*Rule
	for r := range w.Rules.All() {
		if r.due != 0 && r.due <= w.now {
			expiring = append(expiring, r)
		}
		if r.needsPass(w.copiesPaused) {
			passing = append(passing, r)
		}
	}
	removed := slices.Clone(w.Rules.removed) // a copy, because deleteRows changes w.Rules.removed

	// Each kind of work gets the whole budget, so that none starves the others.
	if err := w.stepRules(expiring, budget, w.expire); err != nil {
		return err
	}
	if err := w.stepRules(passing, budget, w.pass); err != nil {
		return err
	}
	return w.stepRules(removed, budget, w.deleteRows)
}

// stepRules calls step for the rules until a budget is used up. The index of the log entry decides which rule comes
// first, so that no rule starves the others, and all nodes choose the same.
func (w *Writer) stepRules(rules []*Rule, budget WriteLimits, step func(*Rule) error) error {
	w.budget = budget
	if len(rules) == 0 {
		return nil
	}
	start := int(w.ts.Index() % uint64(len(rules)))
	for i := 0; i < len(rules) && w.budget.StepRows > 0; i++ {
		if err := step(w.edit(rules[(start+i)%len(rules)])); err != nil {
			return err
		}
	}
	return nil
}

// expire removes the expired versions of the keys whose entries in a rule's expiry queue are due. Each such key's entry then
// moves to the key's next expiry, or is removed. A key that the step's budget does not reach keeps its entry.
//
// For example, at time 100 the queue has (80, a), (95, b) and (130, c). dueKeys returns a and b, and sets the rule's due time to
// 130. Key a loses its oldest version, and its next version expires at 110. Key b has no versions left. The queue is then (110,
// a), (130, c), and the rule is due at 110.
func (w *Writer) expire(r *Rule) error {
	keys, err := w.dueKeys(r)
	if err != nil {
		return err
	}
	for _, key := range keys {
		l, err := w.list(r, key)
		if err != nil {
			return err
		}
		if w.budget.StepRows > 0 {
			if _, err := w.trim(l); err != nil {
				return err
			}
			w.budget.StepRows--
		}
		w.save(l)
		r.due = earliest(r.due, l.due)
	}
	return nil
}

// lookAheadNanos bounds how far into the future dueKeys scans an expiry queue that may have many deleted rows.
const lookAheadNanos = 30e9

// dueKeys returns the keys of the first due entries in a rule's expiry queue, as many as the budget allows. It sets r.due to a
// lower bound for the other entries, so the caller must lower r.due again for each returned key that stays queued.
func (w *Writer) dueKeys(r *Rule) (keys [][]byte, err error) {
	horizon := int64(math.MaxInt64)
	if w.churned(r) {
		horizon = min(w.now, math.MaxInt64-lookAheadNanos) + lookAheadNanos
	}
	queue := w.rows.scan(expiryKey(r.id, r.due, nil), expiryKey(r.id, horizon, nil))
	defer queue.close()
	r.due = horizon // lowered below if the scan finds an earlier entry that it does not return
	for queue.next() {
		if len(queue.key) <= expiryKeyBytes {
			return nil, corrupt(queue.key, "has a malformed key")
		}
		due := int64(binary.BigEndian.Uint64(queue.key[kindBytes:]))
		if due > w.now || len(keys) >= w.budget.StepRows {
			r.due = due
			break
		}
		keys = append(keys, bytes.Clone(queue.key[expiryKeyBytes:]))
	}
	if int64(len(keys)) == r.queued { // there are no other entries
		r.due = 0
	}
	return keys, queue.err()
}

// trim removes a key's oldest retained version for as long as the key has too many versions or that version has expired. It sets
// l.due to the key's next expiry. It returns false if the budget ran out first.
func (w *Writer) trim(l *list) (done bool, err error) {
	r := l.rule
	var listExpiry int64 // when all versions of a deleted key expire; 0 for never
	if l.deleted {
		marker, err := w.versionAt(l, l.rows()-1)
		if err != nil {
			return false, err
		}
		listExpiry = r.expiry(marker, true)
	}
	for l.rows() > 0 {
		l.due = listExpiry
		if err := w.scheduleOldest(l); err != nil {
			return false, err
		}
		tooLong := l.length() > r.Policy.Versions
		expired := l.due != 0 && l.due <= w.now
		if !tooLong && !expired {
			break
		}
		if w.budget.StepRows <= 0 {
			return false, nil
		}
		w.budget.StepRows--
		if err := w.dropOldest(l); err != nil {
			return false, err
		}
	}
	return true, nil
}

// collect returns the version lists of the first n keys of a range, and the next key or nil. The caller can then change the
// lists, which it must not do during a scan.
func (w *Writer) collect(r *Rule, keys keyspace.Range, withLive bool, n int) (lists []*list, next []byte, err error) {
	err = w.lists(r, keys, withLive, func(l *list) (bool, error) {
		if len(lists) >= n {
			next = l.key
			return false, nil
		}
		lists = append(lists, l)
		return true, nil
	})
	return lists, next, err
}

// pass continues the background pass over a retention rule's keys from the rule's cursor, as far as the budget allows. It calls
// visit for each key.
//
// For example, a rule has yet to copy values from the state at timestamp 10, so Rule.hold is 10. The pass has reached the key m
// when a delete at timestamp 21 leaves the value of b uncopied. The pass will not come back to b, so holdValue sets passAgain,
// and sets nextHold to 20. When the pass ends, hold becomes 20 and a second pass begins. When the second pass ends, hold becomes
// 0.
func (w *Writer) pass(r *Rule) error {
	if !r.needsPass(w.copiesPaused) {
		return nil
	}
	r.passing = true // it is false here if an earlier pass has ended with skipped values, for which r.hold is still set
	lists, next, err := w.collect(r, keyspace.Range{Lower: r.cursor}, r.adopting, w.budget.StepRows)
	if err != nil {
		return err
	}
	for _, l := range lists {
		done, err := w.visit(l)
		if err != nil {
			return err
		}
		if !done {
			next = l.key
			break
		}
	}
	r.cursor = next
	if next == nil { // the pass has ended
		r.passing, r.passAgain = r.passAgain, false
		r.hold, r.nextHold = r.nextHold, 0
		r.adopting = false
	}
	return nil
}

// visit does the work of a background pass for one key: it removes excess and expired versions, copies the values that are still
// uncopied, and counts and indexes the key's live record. It returns false if the budget ran out first, and the next step then
// visits the key again.
func (w *Writer) visit(l *list) (done bool, err error) {
	if w.budget.StepRows <= 0 {
		return false, nil
	}
	defer w.save(l)
	trimmed, err := w.trim(l)
	if err != nil || !trimmed {
		return false, err
	}
	for ; l.firstUncopied < l.next; l.firstUncopied++ {
		if w.budget.StepRows <= 0 || (w.budget.CopyBytes <= 0 && !w.copiesPaused) {
			return false, nil
		}
		if w.copiesPaused {
			skipped, err := w.skipValue(l)
			if err != nil {
				return false, err
			}
			if skipped {
				break
			}
		}
		if err := w.copyValue(l, l.firstUncopied-l.first); err != nil {
			return false, err
		}
	}
	w.budget.StepRows--
	if l.live != nil && l.rule.adoptable(l.live) { // l.live is read only during the first pass of a bucket's rule
		w.countLive(l.rule, l.live, 1)
	}
	return true, nil
}

// copyValue copies the value of a key's i-th retained version from the store's history into the version's row, unless the row has
// it already.
func (w *Writer) copyValue(l *list, i int64) error {
	w.budget.StepRows--
	v, err := w.versionAt(l, i)
	if err != nil || v.valueAt == 0 {
		return err
	}
	if v.Value, err = w.Value(v); err != nil {
		return err
	}
	v.valueAt = 0
	w.budget.CopyBytes -= len(v.Value)
	w.writeVersion(v)
	return nil
}
