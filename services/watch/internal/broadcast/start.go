package broadcast

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
)

// start asks the store where a holder begins.
func (r *replica) start(ctx context.Context) {
	ctx, cancel := r.startLimit.Apply(ctx, startTimeout)
	defer cancel()
	var page *kvpb.FeedResponse
	var err error
	if request := r.rules.StartRequest(); request != nil {
		page, err = feed.Ask(ctx, r.Nodes, feed.SubjectHeeded, request)
	} else {
		page, err = feed.Latest(ctx, r.Nodes, feed.Internal)
	}
	if err == nil {
		r.Observe(page)
	}
	if r.rules.Start(page, err) {
		r.Log.Warn("events were compacted before the fan-out read them; plain subscribers miss them", "error", err)
		r.start(ctx)
	}
}

// A replica that resumes waits for its routes for routesPatience plus routesRoundTrips round trips: a route's
// handshakes take about five, and each member's answer takes one. All events wait meanwhile, so a fast
// cluster must not wait long for a member whose route port is cut off.
const (
	routesPatience   = 2 * time.Second
	routesRoundTrips = 10
)

// awaitMembers waits, for a bounded time, until every reachable member has answered ask. An event that
// is published before there is a route to a node never reaches the subscribers of that node. Those of a
// standby catch up from the history instead, so that the others do not wait for its link.
func awaitMembers(ctx context.Context, roundTrip time.Duration, ask func(context.Context, string) (*kvpb.StatusResponse, error)) {
	// No route can be opened at a round trip above a second.
	ctx, cancel := context.WithTimeout(ctx, routesPatience+routesRoundTrips*min(roundTrip, time.Second))
	defer cancel()
	await := func(subject string) (status *kvpb.StatusResponse) {
		wait.Until(ctx, func() bool {
			var err error
			status, err = ask(ctx, subject)
			return err == nil
		})
		return status
	}
	for _, m := range await(api.SubjectStatus).GetMembers() {
		if m.GetReachable() && !m.GetStandby() && m.GetName() != "" {
			await(api.SubjectStatus + "." + m.GetName())
		}
	}
}
