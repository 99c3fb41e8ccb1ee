package mvcc

import (
	"bytes"
	"cmp"
	"sort"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/libs/core/store"
)

// countWithOverlay is count for a source with an overlay, of which deferred are left to consider.
func (s *source) countWithOverlay(i interval, deferred []*deferredKeys) (n int64, err error) {
	if len(deferred) == 0 || deferred[0].ts > s.ts {
		stored := *s
		stored.over = nil
		n, err = stored.count(i.request())
		return n + s.over.added(i, s.ts), err
	}
	inside, outside := deferred[0].split(i)
	for _, part := range inside { // it has only what the batch has put since
		keys, err := s.countKeys(part.request())
		if n += keys; err != nil {
			return 0, err
		}
	}
	for _, part := range outside {
		keys, err := s.countWithOverlay(part, deferred[1:])
		if n += keys; err != nil {
			return 0, err
		}
	}
	return n, nil
}

// added is the number of creations minus deletions in an interval, up to ts.
func (o *overlay) added(i interval, ts store.TS) (n int64) {
	lower, upper := []byte(i.lower), []byte(i.upper)
	if ts >= o.ts {
		o.ranks.learn(o.all)
		return o.ranks.before(upper) - o.ranks.before(lower)
	}
	for _, v := range o.between(lower, upper, ts) {
		for ; v != nil; v = v.older {
			n += int64(v.adds)
		}
	}
	return n
}

// ranks sorts the creations and deletions of a batch, once a range is counted.
type ranks struct {
	created, deleted *btree.BTreeG[*version]
	learned          int // so many of the overlay's versions
}

func (r *ranks) of(v *version) *btree.BTreeG[*version] {
	if v.adds > 0 {
		return r.created
	}
	return r.deleted
}

func (r *ranks) learn(all []*version) {
	if r.created == nil {
		less := func(a, b *version) bool { return cmp.Or(bytes.Compare(a.key, b.key), cmp.Compare(a.ts, b.ts)) < 0 }
		r.created = btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
		r.deleted = btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
	}
	for _, v := range all[r.learned:] {
		if v.adds != 0 {
			r.of(v).Set(v)
		}
	}
	r.learned = len(all)
}

// forget removes all but the first kept versions.
func (r *ranks) forget(all []*version, kept int) {
	for ; r.learned > kept; r.learned-- {
		v := all[r.learned-1]
		r.of(v).Delete(v)
	}
}

// before is the number of creations minus deletions of keys before one.
func (r *ranks) before(key []byte) int64 {
	rank := func(tree *btree.BTreeG[*version]) int {
		return sort.Search(tree.Len(), func(i int) bool {
			v, _ := tree.GetAt(i)
			return bytes.Compare(v.key, key) >= 0
		})
	}
	return int64(rank(r.created) - rank(r.deleted))
}
