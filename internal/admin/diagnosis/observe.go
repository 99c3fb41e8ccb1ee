package diagnosis

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

const (
	// Each probe may take patienceTimeouts election timeouts, plus four round trips to the NATS server. That is longer than an
	// election takes, and longer than a node needs for its own connection attempts.
	patienceTimeouts = 4
	// probeKey is the key that the probes read. It is never written, and need not exist.
	probeKey = "kvorum-status"
)

// errNoFanout means that nothing subscribes to a fan-out's subjects.
var errNoFanout = errors.New("no fan-out is connected")

// Observe completes the result of StatusAll with the nodes' diagnostics, a linearizable read and a
// request to the fan-out, all at the same time. It needs no permission beyond a login.
func Observe(ctx context.Context, c *client.Client, all []client.NodeStatus) *Evidence {
	e := &Evidence{Time: time.Now(), Members: slices.Clone(all)}
	patience := patienceTimeouts * e.electionTimeout()
	if roundTrip, err := timeRoundTrip(ctx, c, patience); err == nil {
		patience += 4 * roundTrip
	}
	var probes sync.WaitGroup
	start := func(probe func(context.Context)) {
		probes.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			probe(ctx)
		})
	}
	tryRequests := func() bool {
		ready := e.ready()
		if len(ready) > 0 {
			start(func(ctx context.Context) { e.Read = read(ctx, c, ready[0]) })
			start(func(ctx context.Context) { e.Events = askFanout(ctx, c, ready[0].GetRevision()) })
		}
		return len(ready) > 0
	}
	tried := tryRequests()
	statuses := make([]*kvpb.StatusResponse, len(all))
	for i, n := range all {
		// Also ask a member that did not answer the first time, if its peers reach it: it may only have been busy.
		if name := n.Member.GetName(); n.Err == nil || len(e.reachedBy(name)) > 0 {
			start(func(ctx context.Context) { statuses[i] = diagnose(ctx, c, name) })
		}
	}
	probes.Wait()
	for i, st := range statuses {
		if st != nil {
			e.Members[i].Status, e.Members[i].Err = st, nil
		}
	}
	if !tried && tryRequests() { // an election has just ended
		probes.Wait()
	}
	return e
}

// timeRoundTrip measures the round-trip time to the NATS server.
func timeRoundTrip(ctx context.Context, c *client.Client, limit time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	err := c.Conn().FlushWithContext(ctx)
	return time.Since(began), err
}

// diagnose returns a node's status with diagnostics, or nil.
func diagnose(ctx context.Context, c *client.Client, node string) *kvpb.StatusResponse {
	if api.CheckNodeName(node) != nil {
		return nil
	}
	st := new(kvpb.StatusResponse)
	if c.Call(ctx, api.SubjectStatus+"."+node, &kvpb.StatusRequest{Diagnostics: true}, st) != nil {
		return nil
	}
	return st
}

// read makes a linearizable read that works without permissions, using kv.range-at without keys. A denied permission counts
// as success, because a node denies a read only after it has confirmed the read with a quorum.
func read(ctx context.Context, c *client.Client, ready *kvpb.StatusResponse) error {
	err := c.Call(ctx, api.SubjectRangeAt, &kvpb.RangeAtRequest{Revision: max(ready.GetRevision(), 1)}, new(kvpb.RangeAtResponse))
	if kind := api.KindOf(err); kind == api.KindCompacted || kind == api.KindPermissionDenied {
		return nil
	}
	return err
}

// askFanout asks the fan-out how far it has published events, and compares that with the committed revision.
func askFanout(ctx context.Context, c *client.Client, committed int64) Events {
	// First check whether a fan-out exists, because Sync would otherwise retry until the deadline. A NATS hub between client and
	// cluster may not import the subjects of service discovery. So the fan-out counts as absent only if neither the discovery
	// ping nor the sync subject has a responder.
	unserved := func(subject string) bool {
		_, err := c.RequestMsgWithContext(ctx, nats.NewMsg(subject))
		return errors.Is(err, nats.ErrNoResponders)
	}
	if unserved("$SRV.PING.kvorum-watch") && unserved(api.SubjectSync) {
		return Events{Err: errNoFanout}
	}
	state, err := c.Sync(ctx, client.Key(probeKey))
	switch {
	case api.KindOf(err) == api.KindPermissionDenied:
		return Events{}
	case err != nil:
		return Events{Err: err}
	}
	return Events{Lag: max(committed-state.Published.Revision, 0)}
}
