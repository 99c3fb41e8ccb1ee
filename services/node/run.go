package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/dirowner"
	"github.com/kvorum/kvorum/libs/shared/failpoint"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/authn"
	"github.com/kvorum/kvorum/services/node/internal/bootstrap"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/membership"
)

const (
	// rebuildsMax within rebuildsWithin is how often a node rebuilds itself:
	// past that the machine is to be looked at. Every rebuild costs the others
	// an election.
	rebuildsMax    = 3
	rebuildsWithin = time.Hour
)

// Run starts a node and serves until ctx ends, then stops in order: it hands
// its leadership over, answers what it can and closes its files. An error says
// why the node could not start or could not go on. A node whose data is damaged
// rebuilds itself from a majority of healthy others and goes on.
func Run(ctx context.Context, cfg Config) (err error) {
	defer func() { err = dirowner.Explain(cfg.DataDir, err) }()
	if err := cfg.check(); err != nil {
		return err
	}
	if err := cfg.openIssuers(); err != nil {
		return err
	}
	if err := authn.CheckSecret(cfg.DataDir, cfg.Secret, cfg.SecondarySecret); err != nil {
		return err
	}
	if _, m := badgerstore.Inspect(cfg.DataDir); m.State == roster.StateRestoring {
		return errUnfinished
	}
	cfg.exposed = cfg.findExposed()
	if err := cfg.checkOpenCluster(); err != nil {
		return err
	}
	cfg.newData = !hasData(cfg.DataDir)
	if err := cfg.restoreRevocations(); err != nil {
		return err
	}
	view, m := cluster.NewView(cfg.clusterOptions()), newMetrics()
	if view.Removed && !cfg.LeaveOnStop && cfg.Set == nil {
		return cluster.ErrRemoved
	}
	if view.FoundsAlone() && !view.Alone() {
		return svc.Usagef("the cluster has other members, but %s", view.FoundsAloneAdvice(view.Others()...))
	}
	m.monitor.Certificate(certs.FirstEnd(cfg.Certs))
	if err := cfg.prepareKeyValue(m); err != nil {
		return err
	}
	stop, err := m.monitor.Serve(cfg.MetricsListen, cfg.Logger)
	if err != nil {
		return err
	}
	defer stop()
	if err := cfg.checkGateway(); err != nil {
		return err
	}
	go svc.TellReady(ctx, m.ready)
	var rebuilds []time.Time
	for {
		if err := bootstrap.Prepare(ctx, view, cfg.bootstrapOptions()); err != nil {
			return unlessStopped(ctx, err)
		}
		err := serve(ctx, &cfg, view, m)
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case errors.Is(err, membership.ErrOutsider):
			view.Admitted = false
			continue
		case errors.Is(err, membership.ErrAlone):
			cfg.Logger.Info(membership.ErrAlone.Error())
			view = cluster.NewView(cfg.clusterOptions()) // without the members and users of the lost cluster
			continue
		case errors.Is(err, cluster.ErrOtherCluster) && !hasData(cfg.DataDir):
			cfg.Logger.Info("another cluster has replaced the one that this empty node has met first: starting over")
			view = cluster.NewView(cfg.clusterOptions())
			continue
		case !cluster.IsDamage(err) && (!cluster.IsDiskError(err) || view.Alone()):
			return err
		case errors.Is(err, badgerstore.ErrNotClosed):
			// What is left of it could write into the new directory.
			return fmt.Errorf("restart the node, which then rebuilds itself if necessary: %w", err)
		}
		if rebuilds = append(rebuilds, time.Now()); len(rebuilds) > rebuildsMax {
			if time.Since(rebuilds[0]) < rebuildsWithin {
				return fmt.Errorf("corrupt again after %d rebuilds in %s: check the node's disk and memory: %w", rebuildsMax, time.Since(rebuilds[0]).Round(time.Second), err)
			}
			rebuilds = rebuilds[1:]
		}
		m.damaged.Store(true)
		err = rebuild(ctx, view, cfg.Version, err)
		m.damaged.Store(false)
		if err != nil {
			return unlessStopped(ctx, err)
		}
	}
}

func hasData(dir string) bool {
	_, m := badgerstore.Inspect(dir)
	return m.State != ""
}

// rebuild is bootstrap.Rebuild, which also ends if another cluster has taken the place of this node's.
func rebuild(ctx context.Context, view *cluster.View, version string, damage error) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	wg.Go(func() { view.YieldToSuccessor(ctx, func() bool { return false }, stop) })
	if err := bootstrap.Rebuild(ctx, view, version, damage); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// unlessStopped is nil for a node that was told to stop before it had begun.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// serve runs a node on the data that is there.
func serve(ctx context.Context, cfg *Config, view *cluster.View, m *metrics) (err error) {
	data, err := view.Open()
	if err != nil {
		return err
	}
	if err := authn.RecordSecret(cfg.DataDir, cfg.Secret, cfg.SecondarySecret); err != nil { // a node must start on a full disk
		cfg.Logger.Warn("cannot record that the secret is private", "error", err)
	}
	if err := cfg.recordProtected(); err != nil {
		cfg.Logger.Warn("cannot record that the node has started in protected mode", "error", err)
	}
	// The parts live longer than ctx: leadership is handed over first.
	work, stop := context.WithCancelCause(context.Background())
	fail := bootstrap.StopThenNote(stop, data.Store.NoteDamage, cfg.Logger)
	defer func() {
		fail(context.Cause(work)) // whoever found damage may not have come to noting it
		err = errors.Join(err, data.Store.Close())
	}()
	n := &Node{cfg: cfg, ctx: work, fail: fail, data: data}
	defer n.successor.Wait()
	defer stop(nil)
	defer n.closeBuses()
	starting, started := context.WithCancel(work)
	defer started()
	context.AfterFunc(ctx, started)
	// Logins wait for the KeyValue API, or clients would conclude that it is not enabled.
	logins, admit := context.WithCancel(starting)
	defer admit()
	if err := n.connect(starting, logins.Done(), m); err != nil {
		return unlessStopped(ctx, cmp.Or(context.Cause(work), err))
	}
	hard, _, err := data.Store.Log().InitialState()
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop(nil)
	n.startWorkers(&wg)
	defer m.attach(n)()
	if err := n.server.Start(&wg); err != nil {
		return cmp.Or(context.Cause(work), err)
	}
	keyValue, err := n.startKeyValue() // during the replay, it forwards requests to other nodes
	if err != nil {
		return cmp.Or(context.Cause(work), err) // a failed replay cancels the start
	}
	wg.Go(keyValue)
	wg.Go(func() { n.admitClients(starting, admit) })
	// The state is as of the checkpoint: reads would go back in time by seconds.
	wait.Until(starting, func() bool { return n.raft.State().Index >= hard.GetCommit() })
	failpoint.Reach(failpoint.EndOfReplay)
	wg.Go(func() { n.maintenance.Scrub(work) })
	wg.Go(func() { n.clients.ExplainRoutes(work) })
	n.reporter.Start(&wg)
	withdraw, err := n.server.Replayed()
	if err != nil {
		return err
	}
	wg.Go(func() { n.reporter.ReportFitness(starting) }) // it ends as soon as the node is told to stop
	gateway := n.startGateway(m.monitor)
	wg.Go(func() { <-gateway.ended })
	cfg.Logger.Info("started", "name", cfg.Name, "clients", n.clients.URL(), "index", n.raft.State().Index, "revision", n.raft.State().Revision)
	select {
	case <-work.Done():
		// At once, and not when a disk that hangs lets the workers end: until then
		// clients would ask a node that does not answer.
		n.closeBuses()
		return fmt.Errorf("the node is stopping: %w", context.Cause(work))
	case <-ctx.Done():
	}
	gateway.end()
	if cfg.LeaveOnStop {
		n.prepareToLeave()
		leaving, cancel := context.WithTimeout(work, cfg.timing().Stop())
		n.members.Leave(leaving)
		cancel()
	}
	n.members.DelayShutdown(work)
	if !cfg.LeaveOnStop {
		n.sendClientsAway()
	}
	n.members.LeaveIfScaledDown(work, n.prepareToLeave)
	withdraw()
	n.finishPlainWrites()
	n.handOver(gateway)
	stop(nil)
	wg.Wait()
	n.peers.Close()
	n.clients.FinishHandover()
	n.closeBuses() // nothing relays the clients' requests any more, so they must not stay during the checkpoint
	failure := context.Cause(work)
	if errors.Is(failure, context.Canceled) {
		failure = n.raft.FinalCheckpoint()
	}
	if failure != nil && !errors.Is(failure, cluster.ErrRemoved) {
		cfg.Logger.Warn("no checkpoint at the stop: the next start replays the log", "error", failure)
	}
	return nil
}

// endWaitsMax bounds the wait for the leader before the clients are sent away. Together with their handover, that takes at most 5 s.
const endWaitsMax = 700 * time.Millisecond

// sendClientsAway moves stock NATS clients to other nodes. It must be called while the node is a member and relays writes.
func (n *Node) sendClientsAway() {
	if !n.data.Alone() {
		ctx, cancel := context.WithTimeout(n.ctx, endWaitsMax)
		defer cancel()
		n.server.EndRelayedWaits(ctx) // first, because a waiter may know no other node
		n.clients.SendClientsAway()
	}
}

// prepareToLeave gets the last replies to the node's clients. Once it has left the cluster, the other nodes close their routes to it.
func (n *Node) prepareToLeave() {
	n.sendClientsAway()
	n.server.EndRelayedWaits(n.ctx) // those of waiters that have asked again
	n.clients.AwaitHandover()
}

// handOver makes another node the leader, answers what still comes from those who
// do not know that yet, and lets go of the subscriptions, so that clients hardly
// notice that this node stops.
func (n *Node) handOver(gateway *gateway) {
	ctx, cancel := context.WithTimeout(n.ctx, n.cfg.timing().Stop())
	defer cancel()
	if !n.data.Alone() {
		n.raft.TransferLeadership(ctx)
	}
	n.server.EndWaits(ctx)
	gateway.wait(ctx)
	if !n.data.Alone() {
		n.clients.SendClientsAway()
	}
	n.server.Drain(ctx)
}
