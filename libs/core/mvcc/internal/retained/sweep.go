package retained

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// Sweep does one step of the work that Rules.Due reports. It records whether space is low. If it is, the step stops
// copying values after copyBytes.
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
	removed := slices.Clone(w.Rules.removed) // deleteRows changes the original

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
func (w *Writer) stepRules(rules []*Rule, budget Limits, step func(*Rule) error) error {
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

// expire trims the lists whose entries in a rule's expiry queue are due. Trimming moves a list's entry to its next
// expiry, or removes it. A list that the budget does not reach keeps its entry.
//
// For example, at time 100 the queue has (80, a), (95, b) and (130, c). dueKeys returns a and b, and sets the rule's
// due time to 130. After a has lost its oldest row, its next one expires at 110, and b has no rows left. The queue is
// then (110, a), (130, c), and the rule is due at 110.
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

// lookAheadNanos bounds the search for the next entry of a queue that may have many deleted rows.
const lookAheadNanos = 30e9

// dueKeys returns the keys of the first due entries in the queue, as many as the budget allows. It sets r.due to a
// lower bound for the other entries, so the caller must lower r.due again for each returned key that stays queued.
func (w *Writer) dueKeys(r *Rule) (keys [][]byte, err error) {
	horizon := int64(math.MaxInt64)
	if w.churned(r) {
		horizon = min(w.now, math.MaxInt64-lookAheadNanos) + lookAheadNanos
	}
	queue := w.rows.scan(expiryKey(r.id, r.due, nil), expiryKey(r.id, horizon, nil))
	defer queue.close()
	r.due = horizon // unless the scan finds an earlier entry that it does not return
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

// trim removes the oldest row of a list for as long as the list is too long or that row has expired. It leaves the
// list's due time at the next expiry. It returns false if the budget ran out first.
func (w *Writer) trim(l *list) (done bool, err error) {
	r := l.rule
	var listExpiry int64 // when the whole list of a deleted key expires; 0 for never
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

// collect returns the first n lists of a range, and the key of the next list or nil. The caller can then change them,
// which it must not do during a scan.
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

// pass continues a rule's pass from its cursor, as far as the budget allows.
//
// For example, a rule has uncopied values as of TS 10, so its hold is 10. Its pass has reached the key m when a
// delete at TS 21 leaves the value of b uncopied. The pass will not come back to b, so holdValue sets passAgain, and
// nextHold to 20. When the pass ends, the hold becomes 20 and a second pass begins. When that one ends, the hold
// becomes 0.
func (w *Writer) pass(r *Rule) error {
	if !r.needsPass(w.copiesPaused) {
		return nil
	}
	r.passing = true // it was false if an earlier pass has skipped values, and left only a hold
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

// visit does the work of a pass for one list: it trims the list, copies its values, and adopts its live record. It
// returns false if the budget ran out first, and the next step then visits the list again.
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
	if l.live != nil && l.rule.adoptable(l.live) { // only an adopting pass reads live records
		w.countLive(l.rule, l.live, 1)
	}
	return true, nil
}

// copyValue copies the value of row i of a list from the store's history into the row, unless the row has it already.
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
