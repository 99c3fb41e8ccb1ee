package subscribers

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/events"
)

const (
	// leafConfirmEvery is how often a leaf node is asked to confirm that it has received the new events. It is also the pause after a
	// failure.
	leafConfirmEvery = time.Second
	// leafAskEvery is how often a starting node asks the other nodes for the positions that they have recorded for leaf links. It
	// gives up on nodes that do not answer after leafAsksMax requests. A request counts only if there was a route to some other node.
	leafAskEvery = 500 * time.Millisecond
	leafAsksMax  = 10
	// restoredFor is how long after a restore an unknown leaf link is assumed to have been connected to the old cluster. Such a
	// link is sent all keys that it subscribes to.
	restoredFor = 24 * time.Hour
)

// LeafOptions are the components that TrackLeafLinks calls.
type LeafOptions struct {
	Name, DataDir string
	View          *cluster.View
	Followers     *events.Followers
	State         func() *mvcc.Published
	History       *events.History
	Clients       *natsbus.ClientBus
	Internal      *nats.Conn
	Delivery      *Delivery
	// Barrier waits until the permissions of all connections reflect the users and roles of a state.
	Barrier func(context.Context, *mvcc.Published) bool
	Log     *slog.Logger
}

type leafTracker struct {
	LeafOptions
	table *leafTable
}

// leafConnection is a leaf link that has just connected. This node has sent it no event at or before the position start.
type leafConnection struct {
	natsbus.LeafLink
	start api.Position
	end   context.CancelFunc
}

// TrackLeafLinks tracks the leaf links of this node, and resends the events that they have missed, until ctx ends. Once it is ready to
// observe new links, it calls admit, which lets leaf nodes log in.
func TrackLeafLinks(ctx context.Context, o LeafOptions, admit func()) {
	arrivals := o.arrivals(ctx)
	admit()
	if !wait.Poll(ctx, wait.Tick, o.hasUID) {
		return
	}
	t := leafTracker{o, loadLeafTable(o.DataDir, o.State().Roster.GetUid(), o.Log)}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { t.table.share(ctx, o.Internal, o.Name) })
	wg.Go(func() { t.table.keepSaved(ctx) })
	collected := make(chan struct{})
	wg.Go(func() {
		defer close(collected)
		t.collect(ctx)
	})
	open, seen := map[uint64]leafConnection{}, map[string]time.Time{}
	begin := func(c leafConnection) {
		r, known := t.table.connected(c.Identity, scopeOf(c.LeafLink), c.start, t.restored())
		connected, end := context.WithCancel(ctx)
		c.end = end
		open[c.ID], seen[c.Identity] = c, time.Now()
		wg.Go(func() { t.follow(connected, c.LeafLink, r, known || t.restored()) })
	}
	var unknown []leafConnection // links that another node may have a record of; they wait for collect
	var check <-chan time.Time   // nil while there has been no link recently
	for collecting := collected; ; {
		select {
		case <-ctx.Done():
			return
		case c := <-arrivals:
			if collecting != nil && t.table.recordIfUnknown(c.Identity, c.start, t.restored()) {
				unknown = append(unknown, c)
			} else {
				begin(c)
			}
		case <-collecting:
			for _, c := range unknown {
				begin(c)
			}
			collecting, unknown = nil, nil
		case now := <-check:
			for id, c := range open {
				seen[c.Identity] = now
				if c.Closed() {
					c.end()
					delete(open, id)
				}
			}
			t.holdHistory(seen, now)
			check = nil
		}
		if check == nil && len(seen) > 0 {
			check = time.After(leafConfirmEvery)
		}
	}
}

func (o LeafOptions) hasUID() bool { return o.State().Roster.GetUid() != "" }

func (o LeafOptions) restored() bool {
	return time.Since(time.UnixMilli(o.State().Roster.GetRestoredMillis())) < restoredFor
}

// arrivals returns a channel of the leaf links that connect. It includes links that close at once, because a lagging node may
// already have sent them an old value.
func (o LeafOptions) arrivals(ctx context.Context) <-chan leafConnection {
	arrivals := make(chan leafConnection)
	announce := func(c leafConnection) {
		if wait.Poll(ctx, wait.Tick, func() bool { return o.hasUID() || c.Closed() }) && o.hasUID() {
			select {
			case arrivals <- c:
			case <-ctx.Done():
			}
		}
	}
	o.Clients.OnLeafLink(func() func(natsbus.LeafLink) {
		start := o.Delivery.Position()
		_ = o.Delivery.Flush(ctx) // fails without a route, and then no event is in flight
		return func(link natsbus.LeafLink) { go announce(leafConnection{LeafLink: link, start: start}) }
	})
	return arrivals
}

// collect asks the other nodes for the positions that they have recorded for leaf links, until all have answered or leafAsksMax is
// reached.
func (t leafTracker) collect(ctx context.Context) {
	unheard := func(m *command.Member) bool { return !t.table.heardFrom(m.Name) }
	isNode := func(other identity.Identity) bool { return other.Kind == identity.Node }
	for asks := 0; asks < leafAsksMax && ctx.Err() == nil && slices.ContainsFunc(t.View.Others(), unheard); wait.Sleep(ctx, leafAskEvery) {
		if slices.ContainsFunc(t.Clients.Routed(), isNode) {
			asks++
		}
		_ = t.Internal.Publish(subjectRecords, nil) // repeated in the next iteration
	}
}

// holdHistory makes the nodes keep the compacted history that recently connected leaf links still need. seen has the time at
// which each link was last connected to this node. Links not seen within events.FollowerSilenceMax are removed from seen.
func (t leafTracker) holdHistory(seen map[string]time.Time, now time.Time) {
	maps.DeleteFunc(seen, func(_ string, at time.Time) bool { return now.Sub(at) > events.FollowerSilenceMax })
	t.Followers.Polled("the leaf links of "+t.Name, t.table.lowest(maps.Keys(seen)), now)
}

// follow brings a new leaf link up to date, and then records the positions up to which the leaf node confirms its events, until
// ctx ends.
func (t leafTracker) follow(ctx context.Context, link natsbus.LeafLink, r leafRecord, resend bool) {
	// Flush twice: the first PING may overtake the end of the handshake, after which the leaf node sends its subscriptions.
	for range 2 {
		if !link.Flush(ctx) {
			return
		}
	}
	if resend {
		t.Delivery.Reopen() // this node's progress messages must supersede those of the link's previous node
		if !(&leafResender{leafTracker: t, link: link, record: r, pageBytes: resendPageBytesMin}).run(ctx, t.Delivery.Position()) {
			return
		}
	}
	r.Scope = scopeOf(link)
	for more := true; more; more = wait.Sleep(ctx, leafConfirmEvery) {
		// When the link's user is granted more keys, the link gets no events for those keys, and is about to be closed. Barrier
		// waits until it is closed, so the link cannot confirm events that it has not received.
		if sent := t.Delivery.Position(); sent.After(r.Position) && t.Barrier(ctx, t.State()) && t.flush(ctx, link) == nil {
			r.Position = sent
			t.table.confirmed(link.Identity, r)
		}
	}
}

// flush waits until the leaf node has received everything that was sent to it.
func (t leafTracker) flush(ctx context.Context, link natsbus.LeafLink) error {
	if err := t.Delivery.Flush(ctx); err != nil || link.Flush(ctx) {
		return err
	}
	return ctx.Err()
}
