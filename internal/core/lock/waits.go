package lock

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Waits holds the lock and election requests that wait on the leader. Contenders wait to reach the front of their queue, and
// observers wait for a new holder or value. The queues themselves are replicated state, so a change of leader loses only the
// waiting requests, which clients retry. One goroutine owns a Waits. After any inputs, that owner calls
//
//	waits.Settle(state)     // as new as the events given so far, or newer
//	perform(waits.Effects())
type Waits struct {
	registry *Registry
	waiting  map[uint64]*Wait
	last     uint64 // the id of the newest Wait
	term     uint64 // the term in which this node leads, or 0
	effects  Effects
}

// Wait is one lock or election request that waits on the leader.
type Wait struct {
	// Waiter identifies a contender in a lock's queue. For an observer of an election, Lease is 0, and Fence is the mod revision
	// of the holder that the observer knows, or 0 if it knows of no holder.
	Waiter
	Term  uint64 // the leader's term in which the request waits
	Until int64  // the deadline, at which the owner of the Waits must call Waits.Over
	// Kept is the lease that was granted for the request, or 0. That lease must not expire while the request waits.
	Kept int64
	Tag  any // any value that the owner of the Waits needs

	// First is set if the wait ended because the contender has reached the front of the queue, or because the change that the
	// observer waits for has happened. Otherwise the deadline has passed, or the contender's key is gone.
	First bool
	id    uint64
}

// Effects is what the owner of Waits must do, in the order of the fields.
type Effects struct {
	// Begun are the waits that have started. The owner must call Over for each at its deadline, Wait.Until.
	Begun []*Wait
	// Keep has the leases that must be kept alive from now on, and Release those that no longer must be: see
	// member.Member.Waited.
	Keep, Release []int64
	// Ended are the waits that are ready for a reply. For each, the owner renews the lease Wait.Kept, then confirms with a quorum
	// that this node still leads in the wait's term, and only then replies.
	Ended []*Wait
	// Failed are the waits that the owner must answer with an error.
	Failed []Failed
}

// Failed is a wait that ended with an error.
type Failed struct {
	*Wait
	Err error
}

// NewWaits returns an empty Waits for a node that is not the leader.
func NewWaits() *Waits { return &Waits{registry: NewRegistry(), waiting: map[uint64]*Wait{}} }

// Lead reports the node's role. When the leadership changes, all waiting requests fail, and their clients must retry.
func (w *Waits) Lead(role replica.Role) {
	var term uint64
	if role.Leading {
		term = role.Term
	}
	if term != w.term {
		w.term = term
		w.Clear(ErrMoved())
	}
}

// Add starts a wait. now is the current time.
func (w *Waits) Add(r *Wait, now int64) {
	if r.Term != w.term {
		w.fail(r, ErrMoved())
		return
	}
	if r.Until <= now {
		w.effects.Ended = append(w.effects.Ended, r)
		return
	}
	w.last++
	r.id = w.last
	if err := w.register(r); err != nil {
		w.fail(r, err)
		return
	}
	w.waiting[r.id] = r
	w.effects.Begun = append(w.effects.Begun, r)
	if r.Kept != 0 {
		w.effects.Keep = append(w.effects.Keep, r.Kept)
	}
}

func (w *Waits) register(r *Wait) error {
	if r.Lease == 0 {
		return w.registry.Observe(r.id, r.Name, r.Fence)
	}
	return w.registry.Wait(r.id, r.Waiter)
}

// Over ends a wait whose deadline has passed, unless it has ended already. If an event has decided the wait since the last
// Settle, the next Settle ends it instead.
func (w *Waits) Over(r *Wait) {
	if w.waiting[r.id] == r && w.registry.Cancel(r.id) {
		w.end(r)
	}
}

// Event reports an event of the store. Events must be reported in order.
func (w *Waits) Event(e *kvpb.Event) { w.registry.Event(e) }

// Settle reads from the state the queues that events have affected, and ends the waits that are now decided. If a read fails, all
// waits fail, and their clients must retry.
func (w *Waits) Settle(p *mvcc.Published) error {
	for looks := w.registry.Looks(); len(looks) > 0; looks = w.registry.Looks() {
		for _, l := range looks {
			kv, err := find(p, l)
			if err != nil {
				w.Clear(ErrMoved())
				return err
			}
			w.registry.Found(l, kv)
		}
	}
	for _, d := range w.registry.Done() {
		r := w.waiting[d.ID]
		r.First = !d.Lost
		w.end(r)
	}
	return nil
}

// Clear ends all waits with an error.
func (w *Waits) Clear(err error) {
	w.registry.Clear()
	for _, id := range slices.Sorted(maps.Keys(w.waiting)) {
		r := w.waiting[id]
		w.remove(r)
		w.fail(r, err)
	}
}

// Effects returns what is to be done since the last call.
func (w *Waits) Effects() Effects {
	e := w.effects
	w.effects = Effects{}
	return e
}

func (w *Waits) end(r *Wait) {
	w.remove(r)
	w.effects.Ended = append(w.effects.Ended, r)
}

func (w *Waits) remove(r *Wait) {
	delete(w.waiting, r.id)
	if r.Kept != 0 {
		w.effects.Release = append(w.effects.Release, r.Kept)
	}
}

func (w *Waits) fail(r *Wait, err error) { w.effects.Failed = append(w.effects.Failed, Failed{r, err}) }
