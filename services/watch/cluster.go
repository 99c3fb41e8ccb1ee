package watch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// surveyEvery is the interval of surveys while the fan-out may be serving the wrong cluster. A survey asks each configured
	// address which cluster it belongs to.
	surveyEvery = time.Second
	// absentSurveys is how many consecutive surveys must miss the fan-out's cluster before the fan-out switches to another
	// cluster.
	absentSurveys = 3
	// quietSurveys is how many surveys of the configured addresses are skipped while no server of another cluster has contacted
	// the fan-out.
	quietSurveys = 30
)

// affiliation records which cluster a fan-out serves. The fan-out's bus refuses routes to all other clusters. A fan-out stores no
// data that could name its cluster, so it adopts the first cluster that it meets. It switches to another cluster at its
// configured addresses only if
//
//   - no node of its own is left, as after a restore, or
//   - its own has never had a majority of those addresses, and the other has more of them.
//
// It is the bus's identity.Source.
type affiliation struct {
	changed wait.Signal

	mu      sync.Mutex
	cluster identity.Identity

	// Only the goroutine of awaitOther uses the following fields while it runs.
	support int // the most configured addresses at which the cluster has answered
	absent  int // consecutive surveys that did not find the cluster
}

// Announced implements identity.Source.
func (a *affiliation) Announced() identity.Identity {
	a.mu.Lock()
	defer a.mu.Unlock()
	own := a.cluster
	own.Kind = identity.FanOut
	return own
}

// Met implements identity.Source.
func (a *affiliation) Met(other identity.Identity) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if other.Kind == identity.Node && other.UID != "" && !a.cluster.Differs(other) && other.Version > a.cluster.Version {
		a.cluster = other
		a.changed.Notify()
	}
}

// moveTo changes the cluster that the fan-out serves. The fan-out must not be following a store meanwhile, or it would publish
// one cluster's events in the other cluster.
func (a *affiliation) moveTo(other identity.Identity) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cluster, a.support, a.absent = other, 0, 0
	a.changed.Notify()
}

// awaitOther announces the fan-out's cluster on the bus, and waits until the fan-out must serve another cluster instead. It
// returns that cluster, or nil when ctx ends.
func (a *affiliation) awaitOther(ctx context.Context, cfg Config, bus *natsbus.ClientBus) *identity.Identity {
	ticker := time.NewTicker(surveyEvery)
	defer ticker.Stop()
	for skipped := 0; ; skipped++ {
		select {
		case <-ctx.Done():
			return nil
		case <-a.changed:
			if err := bus.AnnounceCluster(); err != nil {
				cfg.Logger.Warn("cannot announce the fan-out's cluster", "error", err)
			}
			skipped = quietSurveys
			continue
		case <-ticker.C:
		}
		own := a.Announced()
		if len(bus.Contacts()) == 0 && (own.UID == "" || skipped < quietSurveys || 2*a.support > len(cfg.Routes)) {
			a.absent = 0
			continue
		}
		skipped = 0
		var found []identity.Identity
		for _, server := range bus.Survey(ctx, cfg.Routes) {
			found = append(found, server)
		}
		routed := slices.ContainsFunc(bus.Routed(), func(i identity.Identity) bool { return i.Kind == identity.Node && !own.Differs(i) })
		if other := a.choose(found, len(cfg.Routes), routed); other != nil && ctx.Err() == nil {
			return other
		}
	}
}

// choose evaluates the servers that were found at the configured addresses, and returns the cluster to switch to, or nil. routed
// says whether the fan-out has a route to a node of its own cluster.
func (a *affiliation) choose(found []identity.Identity, configured int, routed bool) (best *identity.Identity) {
	own, ours, others := a.Announced(), 0, map[string]int{}
	for _, server := range found {
		switch {
		case server.Kind != identity.Node:
		case !own.Differs(server):
			ours++
		default:
			others[server.UID]++
			if best == nil || others[server.UID] > others[best.UID] {
				best = &server
			}
		}
	}
	a.support = max(a.support, ours)
	a.absent++
	if routed || ours > 0 {
		a.absent = 0
	}
	outnumbered := best != nil && 2*a.support <= configured && others[best.UID] > a.support
	if a.absent >= absentSurveys || outnumbered {
		return best
	}
	return nil
}
