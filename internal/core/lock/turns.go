package lock

import (
	"bytes"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
)

// Concerns reports whether an event may change the queue of a lock.
func Concerns(e *kvpb.Event) bool {
	kv := e.GetKv()
	if _, lease, ok := lockkey.Short(kv.GetKey()); ok {
		// A delete, or a put of an existing key, does not tell to which lease the key was attached.
		return kv.GetLease() == lease || kv.GetVersion() != 1
	}
	_, _, ok := Contender(kv.GetKey())
	return ok
}

// shortEvent takes the event of a key of the form of lockkey.Short. No request waits with such a key, but any put of it may make
// it the first contender, or end that.
func (r *Registry) shortEvent(name []byte, lease int64, kv *kvpb.KeyValue) {
	q := r.queues[string(name)]
	if q != nil && q.known && (kv.GetLease() == lease || bytes.Equal(kv.GetKey(), q.first.GetKey())) {
		q.known = false
		r.look(q)
	}
}

// Event takes an event of the store.
func (r *Registry) Event(e *kvpb.Event) {
	kv := e.GetKv()
	if name, lease, ok := lockkey.Short(kv.GetKey()); ok {
		r.shortEvent(name, lease, kv)
		return
	}
	name, lease, ok := Contender(kv.GetKey())
	if !ok {
		return
	}
	q := r.queues[string(name)]
	if q == nil {
		return
	}
	if e.GetType() == kvpb.Event_DELETE {
		// A contender that came after this deletion has a higher fence.
		r.lose(q, lease, func(w *entry) bool { return w.fence < kv.GetModRevision() })
	}
	if !q.known {
		return // it will be looked at
	}
	mine := bytes.Equal(kv.GetKey(), q.first.GetKey())
	// One transaction can put a key and then delete it, so a delete is news even at the revision of the last put.
	seen := kv.GetModRevision() < q.first.GetModRevision() ||
		kv.GetModRevision() == q.first.GetModRevision() && e.GetType() == kvpb.Event_PUT
	switch {
	case mine && seen:
		// The look that found the first contender has seen this event.
	case mine && e.GetType() == kvpb.Event_PUT:
		q.first = kv
		r.settle(q)
	case mine, q.first == nil && e.GetType() == kvpb.Event_PUT:
		q.known = false
		r.look(q)
	}
}

// Looks hands out what is to be looked at.
func (r *Registry) Looks() []Look {
	looks := r.looks
	r.looks = nil
	return looks
}

// Found takes what a look found: the key, or nil.
func (r *Registry) Found(l Look, kv *kvpb.KeyValue) {
	q := r.queues[string(l.Name)]
	if q == nil {
		return // those who waited are gone
	}
	if l.Key == nil {
		q.first, q.known = kv, true
		r.settle(q)
		return
	}
	_, lease, _ := Contender(l.Key)
	r.lose(q, lease, func(w *entry) bool { return w.fence != kv.GetCreateRevision() })
}

// Done hands out the waits that have ended.
func (r *Registry) Done() []Done {
	done := r.done
	r.done = nil
	return done
}

func (r *Registry) look(q *queue) { r.looks = append(r.looks, Look{Name: []byte(q.name)}) }

// lose ends the waits of a lease's contenders that are gone.
func (r *Registry) lose(q *queue, lease int64, gone func(*entry) bool) {
	for _, w := range slices.Clone(q.contenders[lease]) {
		if gone(w) {
			r.end(w, Done{ID: w.id, Lost: true})
		}
	}
}

// settle ends what the first contender decides: its own waits and those of
// observers. It looks at no other contender.
func (r *Registry) settle(q *queue) {
	if _, lease, ok := Contender(q.first.GetKey()); ok {
		for _, w := range slices.Clone(q.contenders[lease]) {
			r.check(w)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(q.observers)) {
		r.check(q.observers[id])
	}
}

// check ends a wait if what is known decides it.
func (r *Registry) check(e *entry) {
	q := e.queue
	if !q.known {
		return
	}
	decided := q.first.GetModRevision() != e.fence
	if e.lease != 0 && !mutant.Is(mutant.LockForAll) {
		_, lease, _ := Contender(q.first.GetKey())
		decided = lease == e.lease && q.first.GetCreateRevision() == e.fence
	}
	if decided {
		r.end(e, Done{ID: e.id, Leader: q.first})
	}
}

func (r *Registry) end(e *entry, d Done) {
	r.remove(e)
	r.done = append(r.done, d)
}
