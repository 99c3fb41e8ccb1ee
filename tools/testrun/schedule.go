package main

import (
	"context"
	"slices"
)

// How many slots the running phases may have together; see phase.slots.
const (
	ciSlots     = 8
	stressSlots = 10
)

// schedule runs phases, and the set-up that they need unless it has run before.
func (r *runner) schedule(ctx context.Context, phases []phase) {
	q := queue{slots: r.slots, inOrder: r.time > 0, waiting: r.withSetup(phases)}
	done := make(chan string)
	for len(q.waiting)+len(q.running) > 0 {
		if p, ok := q.start(); ok {
			go func() {
				r.runPhase(ctx, p)
				done <- p.name
			}()
		} else {
			q.end(<-done)
		}
	}
}

// withSetup inserts each missing set-up before the first phase that needs it.
func (r *runner) withSetup(phases []phase) (all []phase) {
	for _, p := range phases {
		for _, setup := range r.phases {
			if slices.Contains(p.needs, setup.name) && !r.scheduled[setup.name] {
				all = append(all, setup)
				r.scheduled[setup.name] = true
			}
		}
		all = append(all, p)
		r.scheduled[p.name] = true
	}
	return all
}

// queue decides when phases start.
type queue struct {
	slots            int
	waiting, running []phase
	// inOrder keeps small phases from overtaking a large one, which a search might then never reach.
	inOrder bool
}

// start returns the first waiting phase that has its set-up and fits, which is then running.
func (q *queue) start() (phase, bool) {
	used, background, blocked := 0, false, false
	for _, p := range q.running {
		used += p.slots
		background = background || p.slots == 0
	}
	unfinished := slices.Concat(q.waiting, q.running)
	for i, p := range q.waiting {
		if slices.ContainsFunc(unfinished, func(other phase) bool { return slices.Contains(p.needs, other.name) }) {
			continue
		}
		fits := !background
		if p.slots > 0 {
			fits = !blocked && (used == 0 || used+p.slots <= q.slots)
			blocked = q.inOrder && !fits
		}
		if fits {
			q.waiting, q.running = slices.Delete(q.waiting, i, i+1), append(q.running, p)
			return p, true
		}
	}
	return phase{}, false
}

func (q *queue) end(name string) {
	q.running = filter(q.running, func(p phase) bool { return p.name != name })
}
