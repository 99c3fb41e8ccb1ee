package lockqueue

import (
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
)

// CountShortIDs sets whether keys of the form of lockkey.Short are contenders. A change empties the cache, and outdates the views
// that Live has returned.
func (q *Queues) CountShortIDs(count bool) {
	if q.shortIDs != count {
		q.Tree.Clear()
		q.shortIDs, q.shown, q.bytes = count, nil, 0
	}
}

// Contends reports whether a key that is attached to the given lease, or to none if that is 0, is a contender of either form.
func Contends(key []byte, lease int64) bool {
	if _, id, ok := lockkey.Short(key); ok {
		return id == lease
	}
	_, ok := PlaceOf(key, 0)
	return ok
}

// shortPlaceOf returns the Contender, without its create revision, for a key of the form of lockkey.Short.
func shortPlaceOf(key []byte) (p Contender, ok bool) {
	name, lease, ok := lockkey.Short(key)
	return Contender{name: string(name), lease: uint64(lease), short: true}, ok
}

// followShort is Follow for a key of the form of lockkey.Short, which also joins or leaves its queue when a put changes its lease.
func (q *Queues) followShort(p Contender, v *pending.Version) {
	head, cached := q.Tree.Get(Contender{name: p.name})
	if !cached {
		return
	}
	p.name, p.Create = head.name, v.Rec.Create
	if v.Deleted {
		p.Create = v.Ended
	}
	if _, was := q.Tree.Delete(p); was {
		q.shown, q.bytes = nil, q.bytes-PlaceBytes
	}
	if !v.Deleted && uint64(v.Rec.Lease) == p.lease {
		q.add(p)
	}
}
