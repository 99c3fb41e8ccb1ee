package fair

import (
	"container/list"
	"context"
	"slices"
	"sync"
)

// Gate makes senders (users or connections) wait until there is room for their work. Waiting senders are admitted round-robin,
// and each sender's calls are admitted in the order of their arrival. A sender that must wait does not delay a sender whose work
// fits. The Gate's owner must limit the number of waiting calls.
type Gate struct {
	fits func(own, all, n int64) bool

	mu      sync.Mutex
	all     int64
	senders map[uint64]*line // the senders that hold capacity or wait for it, by Sender.ID
	waiting []*line          // the waiting senders, in round-robin order
}

// line is the state of one sender at a Gate: what it holds, and its waiting calls.
type line struct {
	own     int64
	waiters list.List // of *gateWaiter
}

type gateWaiter struct {
	n        int64
	admitted chan struct{}
}

// NewGate returns a gate that admits a call for the amount n if fits returns true. own is the amount that the sender already
// holds, and all is the amount that all senders hold, both without n. fits must return true if all is 0.
func NewGate(fits func(own, all, n int64) bool) *Gate {
	return &Gate{fits: fits, senders: map[uint64]*line{}}
}

// Enter waits until the sender may take the amount n, which must be positive. It returns false if ctx ends first.
func (g *Gate) Enter(ctx context.Context, s Sender, n int64) bool {
	g.mu.Lock()
	l := g.lineOf(s)
	if l.waiters.Len() == 0 {
		if g.take(l, n) {
			g.mu.Unlock()
			return true
		}
		g.waiting = append(g.waiting, l)
	}
	w := &gateWaiter{n, make(chan struct{})}
	place := l.waiters.PushBack(w)
	g.mu.Unlock()

	select {
	case <-w.admitted:
		return true
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-w.admitted:
		return true
	default:
	}
	l.waiters.Remove(place)
	if l.waiters.Len() == 0 {
		g.waiting = slices.DeleteFunc(g.waiting, func(other *line) bool { return other == l })
	}
	g.changed(s, l)
	return false
}

// Leave gives back what Enter took.
func (g *Gate) Leave(s Sender, n int64) { g.add(s, -n) }

// add adds n to the amount that a sender holds, even if that exceeds the gate's limit.
func (g *Gate) add(s Sender, n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.lineOf(s)
	l.own, g.all = l.own+n, g.all+n
	g.changed(s, l)
}

// promoteLast moves the last waiting sender to the front of the queue, and that sender's newest call ahead of its other calls.
func (g *Gate) promoteLast() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last := len(g.waiting) - 1; last >= 0 {
		l := g.waiting[last]
		l.waiters.MoveToFront(l.waiters.Back())
		g.waiting = slices.Insert(g.waiting[:last], 0, l)
	}
}

func (g *Gate) lineOf(s Sender) *line {
	l := g.senders[s.ID]
	if l == nil {
		l = new(line)
		g.senders[s.ID] = l
	}
	return l
}

func (g *Gate) take(l *line, n int64) bool {
	if !g.fits(l.own, g.all, n) {
		return false
	}
	l.own, g.all = l.own+n, g.all+n
	return true
}

// changed admits the waiting calls that now fit, after a sender has released capacity or stopped waiting. The caller holds g.mu.
func (g *Gate) changed(s Sender, l *line) {
	if l.own == 0 && l.waiters.Len() == 0 {
		delete(g.senders, s.ID)
	}
	for i := 0; i < len(g.waiting); {
		next := g.waiting[i]
		w := next.waiters.Front().Value.(*gateWaiter)
		if !g.take(next, w.n) {
			i++
			continue
		}
		close(w.admitted)
		next.waiters.Remove(next.waiters.Front())
		g.waiting = slices.Delete(g.waiting, i, i+1)
		if next.waiters.Len() > 0 {
			g.waiting = append(g.waiting, next)
		}
	}
}
