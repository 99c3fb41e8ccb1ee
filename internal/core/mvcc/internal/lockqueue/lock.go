// Package lockqueue finds the contenders of a lock or an election in their order. The contenders are ordinary keys. Queues caches
// their order in memory, and a View reads a queue from the store if the cache lacks it.
package lockqueue

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
)

// The contenders of a lock are the keys that consist of the lock's name, a slash, and a lease id as 16 lower-case hex digits. The
// contender with the lowest create revision holds the lock, and that revision is its fence (fencing token). If several contenders
// were created in one revision, which lock requests never do, the lowest key comes first.
//
// With capability.ShortLeaseIDs, a key of the form of lockkey.Short is a contender too, while it is attached to the lease that it
// names.
const contenderDigits = 16

func isContender(suffix []byte) bool {
	if len(suffix) != contenderDigits {
		return false
	}
	for _, c := range suffix {
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}

// Fence returns the create revision of a lock's holder, or 0 if nobody holds the lock.
func (q *View) Fence(src *pending.Source, name []byte) (int64, error) {
	holder, err := q.First(src, name, 1)
	if err != nil || len(holder) == 0 {
		return 0, err
	}
	return holder[0].Create, nil
}

// First returns up to limit contenders from the front of a lock's queue.
func (q *View) First(s *pending.Source, name []byte, limit int) ([]Contender, error) {
	if q.has(Contender{name: string(name)}) {
		var found []Contender
		q.tree.Ascend(Contender{name: string(name), Create: 1}, func(p Contender) bool {
			if p.name != string(name) || len(found) == limit {
				return false
			}
			found = append(found, p)
			return true
		})
		return found, nil
	}
	all, err := q.readQueue(s, name)
	return all[:min(limit, len(all))], err
}

// Ahead returns the number of contenders ahead of p. found is false if p is not in the queue.
func (q *View) Ahead(s *pending.Source, p Contender) (n int, found bool, err error) {
	head := Contender{name: p.name}
	if q.has(head) {
		return q.rank(p) - q.rank(head) - 1, q.has(p), nil
	}
	all, err := q.readQueue(s, []byte(p.name))
	if err != nil {
		return 0, false, err
	}
	n, found = slices.BinarySearchFunc(all, p, Contender.compare)
	return n, found, nil
}

// readQueue reads all contenders of a name from the state.
func (q *View) readQueue(s *pending.Source, name []byte) (all []Contender, err error) {
	prefix := append(bytes.Clone(name), '/')
	// These bounds include every suffix that begins with a sign or a hex digit. The other keys are filtered out below.
	lower, upper := append(bytes.Clone(prefix), '-'), append(bytes.Clone(prefix), 'f'+1)
	own := string(name)
	err = s.Scan(lower, upper, false, func(i *stored.Item) (bool, error) {
		p, short := shortPlaceOf(i.Key)
		short = short && q.shortIDs && p.name == own
		if !short && !isContender(i.Key[len(prefix):]) {
			return true, nil
		}
		rec, err := i.Record()
		if err != nil {
			return false, err
		}
		if !short {
			p, _ = PlaceOf(i.Key, rec.Create)
		} else if p.lease != uint64(rec.Lease) {
			return true, nil
		}
		p.name, p.Create = own, rec.Create
		all = append(all, p)
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, Contender.compare)
	if q.missed != nil {
		q.missed(name, all)
	}
	return all, nil
}

// Answer loads into the cache the lock queue that a reader most recently missed in the cache, unless that queue is cached by now.
// It is called by the goroutine that applies log entries.
func (q *Queues) Answer(src *pending.Source) error {
	name := q.asked.Swap(nil)
	if name == nil {
		return nil
	}
	live := q.Live()
	_, err := live.First(src, []byte(*name), 1)
	return err
}
