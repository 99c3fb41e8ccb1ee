package dedup

import (
	"cmp"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/core/store"
)

// replyIndex finds the records of remembered replies that have values of a range. Only purges fill
// it, each with the replies since the last one, so other commands pay nothing. It decides nothing but speed.
type replyIndex struct {
	tree       *btree.BTreeG[replyKey]
	from, next uint64 // it has the replies with these numbers
	bytes      int
}

// replyKey is a key whose value is in the record that begins with a number.
type replyKey struct {
	key   string
	first uint64
}

// replyKeyBytes is about what a replyKey takes besides its key.
const replyKeyBytes = 48

// find returns the first numbers of records, in any order, some of which may have no such value.
func (x *replyIndex) find(d *Window, view store.View, r *feature.Purged) (records []uint64, err error) {
	if x.tree == nil || d.tail > x.from+(x.next-x.from)/2 { // half of it has been evicted
		less := func(a, b replyKey) bool { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.first, b.first)) < 0 }
		*x = replyIndex{tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}), from: d.tail, next: d.tail}
	}
	done := d.head // no record begins there
	for number := x.next; number < d.head; number++ {
		e, full := d.at(number), x.bytes > d.limits.IndexBytes
		if first := number - uint64(e.place); e.values && first != done {
			done = first
			if full {
				records = append(records, first)
			} else if err := x.add(d, view, first); err != nil {
				return nil, err
			}
		}
		if !full {
			x.next = number + 1
		}
	}
	x.tree.Ascend(replyKey{key: string(r.Key)}, func(k replyKey) bool {
		inside := keyspace.Contains(r.Key, r.End, []byte(k.key))
		if inside && k.first >= d.tail {
			records = append(records, k.first)
		}
		return inside
	})
	return records, nil
}

func (x *replyIndex) add(d *Window, view store.View, first uint64) error {
	rest, err := d.record(view, first)
	for err == nil && len(rest) > 0 {
		var s slot
		if s, rest, err = cutSlot(rest); err != nil || !s.mayHaveValues() {
			continue
		}
		var res Reply
		res, err = s.result(nil)
		anyValue(res.Response, func(key []byte) bool {
			if _, had := x.tree.Set(replyKey{string(key), first}); !had {
				x.bytes += len(key) + replyKeyBytes
			}
			return false
		})
	}
	return err
}
