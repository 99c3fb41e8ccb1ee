package retained

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api"
)

// A scan also passes over the deleted rows that the store still has, and their number differs
// between replicas. So where there can be many, the applier bounds its scans by ranges of keys.

// windowShare: a window of the index is at most this part of its distance from the rule's last
// revision, near which deleted rows are dense.
const windowShare = 1024

// churned reports whether a rule may have left many deleted rows in the store.
func (w *Writer) churned(r *Rule) bool { return r.churn > w.limits.ScanRows }

// remove takes a rule out of use. Its rows are then deleted in steps.
func (w *Writer) remove(r *Rule) error {
	w.Rules.tree.Delete(slot{prefix: []byte(r.Prefix), bucket: r.Bucket})
	r.removed, r.cursor, r.hold = true, nil, 0
	r.passing = true // over its lists
	w.Rules.removed = append(w.Rules.removed, r)
	slices.SortFunc(w.Rules.removed, func(a, b *Rule) int { return cmp.Compare(a.id, b.id) })
	return w.deleteRows(r)
}

// deleteRows deletes some rows of a removed rule, and with the last one the rule: first its
// lists, then the index entries of live records.
func (w *Writer) deleteRows(r *Rule) (err error) {
	if r.passing {
		r.cursor, err = w.deleteLists(r)
		r.passing = r.cursor != nil
	}
	if err == nil && !r.passing && r.Keys > 0 {
		err = w.deleteIndex(r)
	}
	if err == nil && !r.passing && r.Keys == 0 {
		is := func(other *Rule) bool { return other == r }
		w.Rules.removed, w.dirty = slices.DeleteFunc(w.Rules.removed, is), slices.DeleteFunc(w.dirty, is)
		w.write(ruleKey(r.id), nil)
	}
	return err
}

// deleteLists returns the key at which to continue, or nil.
func (w *Writer) deleteLists(r *Rule) (next []byte, err error) {
	lists, next, err := w.collect(r, keyspace.Range{Lower: r.cursor}, false, w.left.StepRows)
	for i := 0; err == nil && i < len(lists); i++ {
		l := lists[i]
		for ; err == nil && l.rows() > 0 && w.left.StepRows > 0; w.left.StepRows-- {
			err = w.dropOldest(l)
		}
		if l.rows() > 0 {
			w.save(l)
			return l.key, err
		}
		l.head = head{}
		w.save(l)
	}
	return next, err
}

// deleteIndex deletes index entries from the state key r.cursor on.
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
		w.left.StepRows = 0
	}
	return err
}

// firstRows returns as many state keys of [lower, upper) as the budget allows, and where to continue.
func (w *Writer) firstRows(lower, upper []byte) (keys [][]byte, next []byte, err error) {
	c := w.rows.scan(lower, upper)
	defer c.close()
	for ; c.next(); w.left.StepRows-- {
		if w.left.StepRows <= 0 {
			return keys, bytes.Clone(c.key), nil
		}
		keys = append(keys, bytes.Clone(c.key))
	}
	return keys, upper, c.err()
}
