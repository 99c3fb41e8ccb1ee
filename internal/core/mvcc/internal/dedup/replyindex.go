package dedup

import (
	"cmp"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// replyIndex lets a purge find the records of remembered replies that contain values of the purged keys, without reading all
// records. Only purges fill the index, each with the replies that were remembered since the previous purge, so other commands pay
// nothing for it.
//
// The index exists only in memory and may differ between nodes. That is harmless: at worst it names too many records, and a purge
// leaves a record without purged values unchanged.
//
// For example, a purge finds the ids 0 to 99 in the window. It reads their records, indexes them, and sets next to
// 100. When the second purge runs, the window ends at 120. That purge reads only the records of the ids 100 to 119,
// and those that the index names for its keys.
type replyIndex struct {
	// tree is nil before the first purge. Entries are never removed: when half of the indexed ids have been evicted,
	// the index starts anew.
	tree ordered.Tree[replyKey]
	// The replies with the numbers in [from, next) have been indexed. Invariant: for each such reply that has not been evicted,
	// the tree has the keys of all values in the reply.
	from, next uint64
	// bytes estimates the memory of the tree. Once it exceeds Limits.IndexBytes, next stops advancing.
	bytes int
}

// replyKey says that a record of remembered replies contains, or once contained, a value of a key.
type replyKey struct {
	key   string
	first uint64 // the number of the record's first slot
}

// replyKeyBytes is about what a replyKey takes besides its key.
const replyKeyBytes = 48

// find returns the records that may have values of the purged keys, each as the number of its first slot. The result
// is unsorted and can have duplicates. It can lack the oldest record if that begins with evicted slots.
func (x *replyIndex) find(d *Window, view store.View, purged *feature.Purged) ([]uint64, error) {
	halfEvicted := d.tail > x.from+(x.next-x.from)/2
	if x.tree == nil || halfEvicted {
		less := func(a, b replyKey) bool { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.first, b.first)) < 0 }
		*x = replyIndex{tree: ordered.NewTree(less), from: d.tail, next: d.tail}
	}
	records, err := x.catchUp(d, view)
	if err != nil {
		return nil, err
	}
	x.tree.Ascend(replyKey{key: string(purged.Key)}, func(k replyKey) bool {
		if !keyspace.Contains(purged.Key, purged.End, []byte(k.key)) {
			return false
		}
		if k.first >= d.tail {
			records = append(records, k.first)
		}
		return true
	})
	return records, nil
}

// catchUp indexes the replies from number x.next on. If the index becomes full, catchUp returns the remaining records that may
// contain values, and the purge must read all of them.
func (x *replyIndex) catchUp(d *Window, view store.View) (unindexed []uint64, err error) {
	previous := d.head // the first slot of the record that was handled last; initially a number at which no record begins
	for number := x.next; number < d.head; number++ {
		full := x.bytes > d.limits.IndexBytes
		if !full {
			x.next = number + 1
		}
		entry := d.at(number)
		first := number - uint64(entry.place)
		if !entry.values || first == previous {
			continue
		}
		previous = first
		if full {
			unindexed = append(unindexed, first)
			continue
		}
		if err := x.add(d, view, first); err != nil {
			return nil, err
		}
	}
	return unindexed, nil
}

// add indexes all values in the record whose first slot has the number first.
func (x *replyIndex) add(d *Window, view store.View, first uint64) error {
	rest, err := d.record(view, first)
	if err != nil {
		return err
	}
	for len(rest) > 0 {
		var s slot
		s, rest, err = cutSlot(rest)
		if err != nil {
			return err
		}
		if !s.mayHaveValues() {
			continue
		}
		reply, err := s.result(nil)
		if err != nil {
			return err
		}
		anyValue(reply.Response, func(key []byte) bool {
			_, known := x.tree.Set(replyKey{string(key), first})
			if !known {
				x.bytes += len(key) + replyKeyBytes
			}
			return false // go on to the other values
		})
	}
	return nil
}
