package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// failuresMax is the number of failures after which a search leaves a phase out. It bounds the evidence.
const failuresMax = 3

// searchOrder has the tiers of a search. What CI does not run comes first.
var searchOrder = map[string]int{"stress": 1, "race": 1, "release": 2, "unit": 3, "integration": 3, "system": 3}

// searched returns the phases of a search that names none.
func searched(all []phase, c change) []phase {
	return filter(all, func(p phase) bool { return searchOrder[p.tier] > 0 && (p.tier != "release" || c.touches(p.inputs)) })
}

// search runs rounds of the phases until the time is over. Each round has the next seed, which also
// decides the order, so that short searches reach different phases. The phases are each other's load.
func (r *runner) search(ctx context.Context, phases []phase) {
	deadline := r.started.Add(r.time)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for ; len(phases) > 0 && ctx.Err() == nil; r.seed++ {
		fmt.Fprintf(r.out, "== a round with the seed %d\n", r.seed)
		rand.New(rand.NewPCG(r.seed, 0)).Shuffle(len(phases), func(i, j int) { phases[i], phases[j] = phases[j], phases[i] })
		slices.SortStableFunc(phases, func(a, b phase) int { return searchOrder[a.tier] - searchOrder[b.tier] })
		r.schedule(ctx, phases)
		phases = filter(phases, func(p phase) bool {
			count := r.results.count
			return len(p.steps) > 0 && p.tier != "setup" && p.takes < time.Until(deadline) && count(p.name, "skip") == 0 && count(p.name, "fail") < failuresMax
		})
	}
}
