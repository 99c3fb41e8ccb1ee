package retention

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A scan also passes over the deleted rows that the store still has, so it can be slow although it returns little. The number of
// deleted rows differs between replicas, so it must not decide where a step of work ends. If there can be many deleted rows, a
// Writer instead limits the range of state keys that it scans, which is the same on all replicas.

// windowShare sets the size of one step when the revision index of a removed rule is deleted with bounded scans. A step covers
// 1/windowShare of the remaining revisions, but at least WriteLimits.ScanRows. So the scans become shorter towards the rule's last
// revision, where deleted rows are dense.
const windowShare = 1024

// churned reports whether a retention rule may have left many deleted rows in the store. The Writer then limits the range of each
// scan of the rule's rows.
func (w *Writer) churned(r *Rule) bool { return r.deletedRows > w.limits.ScanRows }

// remove takes a retention rule out of use, and does the first step of deleting its rows. The rule no longer keeps the store from
// discarding history, because nobody reads its values any more.
func (w *Writer) remove(r *Rule) error {
	w.Rules.tree.Delete(slot{prefix: []byte(r.Prefix), bucket: r.Bucket})
	r.removed, r.cursor, r.hold = true, nil, 0
	r.passing = true // selects the first phase of deleteRows
	w.Rules.removed = append(w.Rules.removed, r)
	slices.SortFunc(w.Rules.removed, func(a, b *Rule) int { return cmp.Compare(a.id, b.id) })
	return w.deleteRows(r)
}

// Restart replaces a bucket's retention rule by a new one, which has no earlier versions. revision is the store's current
// revision. If purging is set, the new rule hides the existing keys that were created through a bucket.
func (w *Writer) Restart(r *Rule, revision int64, purging bool) error {
	next := Rule{Prefix: r.Prefix, Bucket: r.Bucket, Policy: r.Policy, Since: Moment{revision, w.now}, Last: r.Last, Purging: purging, tracksNew: purging}
	if err := w.SetRule(r.Prefix, r.Bucket, Policy{}, revision); err != nil {
		return err
	}
	w.changed(w.create(next))
	return nil
}

// deleteRows does one step of deleting the rows of a removed rule. The deletion has three phases:
//
//  1. While r.passing is set, it deletes the lists, and r.cursor is a user key.
//  2. While r.Keys is positive, it deletes the index entries of a bucket's live records, and r.cursor is a state key.
//  3. It deletes the rule's own row.
func (w *Writer) deleteRows(r *Rule) error {
	if r.passing {
		next, err := w.deleteLists(r)
		r.cursor, r.passing = next, next != nil
		if err != nil || r.passing {
			return err
		}
	}
	if r.Keys > 0 {
		if err := w.deleteIndex(r); err != nil {
			return err
		}
	}
	if r.Keys == 0 {
		isRule := func(other *Rule) bool { return other == r }
		w.Rules.removed = slices.DeleteFunc(w.Rules.removed, isRule)
		w.dirty = slices.DeleteFunc(w.dirty, isRule)
		w.write(ruleKey(r.id), nil)
	}
	return nil
}

// deleteLists deletes the retained versions of a removed rule's keys, from the rule's cursor on. It returns the key at which the
// next step continues, or nil if no key is left.
func (w *Writer) deleteLists(r *Rule) (next []byte, err error) {
	lists, next, err := w.collect(r, keyspace.Range{Lower: r.cursor}, false, w.budget.StepRows)
	if err != nil {
		return nil, err
	}
	for _, l := range lists {
		for l.rows() > 0 && w.budget.StepRows > 0 {
			if err := w.dropOldest(l); err != nil {
				return nil, err
			}
			w.budget.StepRows--
		}
		if l.rows() > 0 {
			w.save(l)
			return l.key, nil
		}
		l.head = head{} // an empty head makes save delete the key's head row
		w.save(l)
	}
	return next, nil
}

// deleteIndex deletes entries of a removed rule's revision index, from the state key r.cursor on. The retained versions are
// already gone, so each remaining entry belongs to a live record, and r.Keys is their number. If the scan's range is limited (see
// churned), the scan uses up the step's budget even if it finds nothing.
func (w *Writer) deleteIndex(r *Rule) error {
	if len(r.cursor) < indexKeyBytes {
		r.cursor = indexKey(r.id, api.Position{}, nil)
	}
	from, to := int64(binary.BigEndian.Uint64(r.cursor[kindBytes:])), r.Last+1
	if from >= to {
		return corrupt(ruleKey(r.id), "counts more keys than its index has")
	}
	if w.churned(r) {
		to = min(to, from+max(w.limits.ScanRows, (to-from)/windowShare))
	}
	keys, next, err := w.firstRows(r.cursor, indexKey(r.id, api.Position{Revision: to}, nil))
	for _, stateKey := range keys {
		w.write(stateKey, nil)
	}
	r.Keys, r.cursor = r.Keys-int64(len(keys)), next
	if w.churned(r) {
		w.budget.StepRows = 0
	}
	return err
}

// firstRows returns as many state keys of [lower, upper) as the budget allows, and the state key at which to
// continue.
func (w *Writer) firstRows(lower, upper []byte) (keys [][]byte, next []byte, err error) {
	c := w.rows.scan(lower, upper)
	defer c.close()
	for ; c.next(); w.budget.StepRows-- {
		if w.budget.StepRows <= 0 {
			return keys, bytes.Clone(c.key), nil
		}
		keys = append(keys, bytes.Clone(c.key))
	}
	return keys, upper, c.err()
}
