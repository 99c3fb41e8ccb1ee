package retained

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
)

// Sweep does one step of the work that Rules.Due reports. It records whether space is low, and if
// so, stops copying values after copyBytes.
func (w *Writer) Sweep(low bool, copyBytes int64) error {
	budget := w.limits
	if low {
		budget.CopyBytes = int(min(copyBytes, int64(budget.CopyBytes)))
	}
	w.setLow(low)
	w.paused = low && budget.CopyBytes <= 0
	var expiring, passing []*Rule
	for r := range w.Rules.All() {
		if r.due != 0 && r.due <= w.now {
			expiring = append(expiring, r)
		}
		if r.needsPass(w.paused) {
			passing = append(passing, r)
		}
	}
	w.reshaped = true
	// Each kind of work has its own budget, so that none starves the others.
	for _, job := range [...]struct {
		rules []*Rule
		step  func(*Rule) error
	}{{expiring, w.expire}, {passing, w.pass}, {slices.Clone(w.Rules.removed), w.deleteRows}} {
		w.left = budget
		for i := range job.rules {
			if w.left.StepRows <= 0 {
				break
			}
			// For the same reason, the first rule changes from sweep to sweep.
			r := job.rules[(i+int(w.ts.Index()%uint64(len(job.rules))))%len(job.rules)]
			if err := job.step(w.edit(r)); err != nil {
				return err
			}
		}
	}
	return nil
}

// expire processes the due entries of a rule's expiry queue.
func (w *Writer) expire(r *Rule) error {
	keys, err := w.dueKeys(r)
	if err != nil {
		return err
	}
	for _, key := range keys {
		l, err := w.list(r, key)
		if err == nil && w.left.StepRows > 0 {
			_, err = w.trim(l)
			w.left.StepRows--
		}
		if err != nil {
			return err
		}
		w.save(l)
		r.due = earliest(r.due, l.due)
	}
	return nil
}

// lookAheadNanos bounds the search for the next entry of a queue that may have many deleted rows.
const lookAheadNanos = 30e9

// dueKeys returns the first keys of the queue that are due, and sets r.due for the others.
func (w *Writer) dueKeys(r *Rule) (keys [][]byte, err error) {
	horizon := int64(math.MaxInt64)
	if w.churned(r) {
		horizon = min(w.now, horizon-lookAheadNanos) + lookAheadNanos
	}
	c := w.rows.scan(expiryKey(r.id, r.due, nil), expiryKey(r.id, horizon, nil))
	defer c.close()
	for r.due = horizon; c.next(); keys = append(keys, bytes.Clone(c.key[expiryKeyBytes:])) {
		if len(c.key) <= expiryKeyBytes {
			return nil, corrupt(c.key, "has a malformed key")
		}
		if due := int64(binary.BigEndian.Uint64(c.key[kindBytes:])); due > w.now || len(keys) >= w.left.StepRows {
			r.due = due
			break
		}
	}
	if int64(len(keys)) == r.queued {
		r.due = 0
	}
	return keys, c.err()
}

// trim removes the rows that the rule no longer keeps, and sets the list's due time. It
// returns false if the budget ran out first.
func (w *Writer) trim(l *list) (done bool, err error) {
	r, forget := l.rule, int64(0)
	if l.deleted {
		marker, err := w.at(l, l.rows()-1)
		if err != nil {
			return false, err
		}
		forget = r.expiry(marker, true)
	}
	for l.rows() > 0 {
		l.due = forget
		if l.length() > 1 {
			if err := w.scheduleOldest(l); err != nil {
				return false, err
			}
		}
		if l.length() <= r.Policy.Versions && (l.due == 0 || l.due > w.now) {
			break
		}
		if w.left.StepRows <= 0 {
			return false, nil
		}
		w.left.StepRows--
		if err := w.dropOldest(l); err != nil {
			return false, err
		}
	}
	return true, nil
}

// collect returns the first n lists of a range, and the key of the next one.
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

// pass continues a rule's pass: it trims lists, copies values and adopts live records.
func (w *Writer) pass(r *Rule) error {
	if !r.needsPass(w.paused) {
		return nil
	}
	r.passing = true // it was not if skipped values are all that is left
	lists, next, err := w.collect(r, keyspace.Range{Lower: r.cursor}, r.adopting, w.left.StepRows)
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
	if next == nil {
		r.passing, r.hold = r.again, r.holdAgain
		r.again, r.adopting, r.holdAgain = false, false, 0
	}
	return nil
}

// visit returns false if the budget ran out before the list was finished.
func (w *Writer) visit(l *list) (done bool, err error) {
	if w.left.StepRows <= 0 {
		return false, nil
	}
	defer w.save(l)
	if done, err := w.trim(l); err != nil || !done {
		return false, err
	}
	for ; l.copied < l.next; l.copied++ {
		if w.left.StepRows <= 0 || w.left.CopyBytes <= 0 && !w.paused {
			return false, nil
		}
		if w.paused {
			if skipped, err := w.skipValue(l); err != nil {
				return false, err
			} else if skipped {
				break
			}
		}
		if err := w.copyValue(l, l.copied-l.first); err != nil {
			return false, err
		}
	}
	w.left.StepRows--
	if l.live != nil {
		w.countLive(l.rule, l.live, 1)
	}
	return true, nil
}

// copyValue stores a row's value with it, if that is still in the store's history.
func (w *Writer) copyValue(l *list, i int64) error {
	w.left.StepRows--
	v, err := w.at(l, i)
	if err != nil || v.at == 0 {
		return err
	}
	if v.Value, err = w.Value(v); err != nil {
		return err
	}
	v.at = 0
	w.left.CopyBytes -= len(v.Value)
	w.writeVersion(v)
	return nil
}
