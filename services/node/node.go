package node

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/audit"
	"github.com/kvorum/kvorum/services/node/internal/authn"
	"github.com/kvorum/kvorum/services/node/internal/bootstrap"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/internal/maintenance"
	"github.com/kvorum/kvorum/services/node/internal/membership"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/internal/routing"
	"github.com/kvorum/kvorum/services/node/internal/server"
	"github.com/kvorum/kvorum/services/node/internal/status"
	"github.com/kvorum/kvorum/services/node/internal/subscribers"
)

// Node is a running storage node.
type Node struct {
	cfg  *Config
	ctx  context.Context // ends when the node stops serving
	fail func(error)     // stops the node after an error that allows no further acknowledgement

	data        *cluster.Metadata
	peers       *cluster.Peers
	clients     *natsbus.ClientBus
	raft        *raftnode.Node
	members     *membership.Manager
	internal    *nats.Conn // for questions to the leader
	users       *authn.Users
	enforcer    *authn.Enforcer
	replyGuard  *subscribers.ReplyGuard
	maintenance *maintenance.Tasks
	audit       *audit.Log // nil: none
	usage       limits.Members
	policies    *status.Policies
	subscribers *subscribers.Delivery
	reporter    *status.Reporter
	server      *server.Server
	successor   sync.WaitGroup // for YieldToSuccessor, which starts before the other workers

	unsaved atomic.Pointer[error] // the result of the last save of the revocation lists
}

// connect opens the state, makes the node a member and puts its parts together. It gives up
// when starting ends. Logins wait until admitted is closed.
func (n *Node) connect(starting context.Context, admitted <-chan struct{}, m *metrics) (err error) {
	cfg, data := n.cfg, n.data
	if err := bootstrap.AwaitEmptyPeers(starting, data, cfg.bootstrapOptions()); err != nil {
		return err
	}
	n.raft, err = raftnode.Open(n.ctx, raftnode.Options{ID: data.NodeID, Store: data.Store, Budget: &data.Budget, Cluster: data, Metrics: m.raft, Log: cfg.Logger, Fail: n.fail, LeaderPriority: cfg.LeaderPriority, Timing: cfg.timing()})
	if err != nil {
		return err
	}
	if err := n.checkPublicSecret(); err != nil {
		return err
	}
	n.successor.Go(func() {
		data.YieldToSuccessor(n.ctx, func() bool { return n.raft.Started() && n.raft.Role().Leader != 0 }, n.fail)
	})
	gate := membership.NewGate(n.raft.Inbox())
	if n.peers, err = data.StartPeers(starting, gate); err != nil {
		return err
	}
	n.members = membership.New(membership.Options{Set: cfg.Set, Log: cfg.Logger, Fail: n.fail, NewCluster: cfg.NewCluster, LeaveOnStop: cfg.LeaveOnStop}, n.raft, data, n.peers, gate)
	n.peers.HandleForward(n.servePeer)
	if err := n.members.Join(starting); err != nil {
		return err
	}

	users := func() *auth.View { return n.raft.State().Judge }
	n.audit = audit.NewLog(cfg.AuditLog, users, cfg.Logger)
	tokens := authn.Tokens{JWT: (*authn.JWT)(cfg.WebTokens), Issuers: cfg.issuers, TTL: cfg.tokenTTL()}
	if tokens.JWT != nil {
		cfg.Logger.Info("accepting JSON Web Tokens", tokens.JWT.LogAttrs()...)
	}
	n.users = authn.NewUsers(n.raft)
	authenticator := authn.NewAuthenticator(n.ctx, n.users, &data.AuthEnabled, n.audit, tokens)
	login := func(c natsbus.Credentials) (natsbus.Client, error) {
		<-admitted
		return authenticator.Connect(c)
	}
	if n.clients, err = data.StartClients(login); err != nil {
		return err
	}
	if n.internal, err = n.clients.Internal(); err != nil {
		return err
	}
	n.replyGuard = subscribers.NewReplyGuard(cfg.LeafRequireReply, cfg.Logger)
	if n.policies, err = status.NewPolicies(n.internal, data.Name, cfg.Certs, n.policy); err != nil {
		return err
	}
	n.enforcer = authn.NewEnforcer(n.users, data.View, n.peers, n.clients)
	n.usage = limits.Members{Ledger: limits.NewLedger(data.Name, n.raft.State, n.clients), View: data.View, Peers: n.peers}
	n.usage.Credentials, n.usage.Preview = n.clients.CredentialsOf, authenticator.Preview
	n.clients.LimitConnections(n.usage.AdmitConnection)
	n.clients.OnConnectionLimit(n.usage.RefusedConnection)
	n.maintenance = maintenance.New(maintenance.Options{
		RetainAge: cfg.Retention.Age, RetainRevisions: cfg.Retention.Revisions, ScrubInterval: cfg.ScrubInterval, MaxRequestBytes: cfg.MaxRequestBytes,
		MinFreeBytes: cfg.MinFreeBytes, QuotaBytes: cfg.QuotaBytes, LogRetainBytes: cfg.LogRetainBytes, Log: cfg.Logger, Fail: n.fail,
	}, n.raft, data, n.peers)
	n.subscribers, err = subscribers.NewDelivery(subscribers.DeliveryOptions{
		Name: data.Name, KnownUID: data.Roster().GetUid(), State: n.raft.State, Role: n.raft.Role, Behind: n.raft.Behind,
		Clients: n.clients, Followers: n.maintenance.Followers, Log: cfg.Logger,
	})
	if err != nil {
		return err
	}
	n.reporter = status.NewReporter(n.ctx, status.ReporterOptions{
		Version: cfg.Version, EtcdURLs: cfg.etcdURLs(data.Advertised(cfg.EtcdListen)), Exposed: cfg.openListeners(), Log: cfg.Logger,
		LeaderPriority: cfg.LeaderPriority, Timing: cfg.timing(), Certs: cfg.Certs, OtherAPIs: cfg.EtcdListen != "" || cfg.NatsKV,
		IssuersDigest: cfg.issuers.Digest,
		LocksWaiting:  func() int64 { return n.server.Load().LocksWaiting },
		LastBackup:    func() int64 { return n.server.LastBackup() },

		Raft: n.raft, Data: data, Peers: n.peers, Clients: n.clients, Subscribers: n.subscribers,
		Members: n.members, Maintenance: n.maintenance, Usage: n.usage, Policies: n.policies,
	})
	n.server, err = server.New(n.ctx, server.Options{
		Log: cfg.Logger, Fail: n.fail, Timing: cfg.timing(), ReplyGuard: n.replyGuard, Floor: &routing.IDFloor{Raft: n.raft, AuthEpoch: n.users.Epoch},
		PublicSecret: cfg.publicSecret(), CheckVersion: n.members.CheckVersion,
		Limits: mvcc.Limits{TxnOps: max(cfg.MaxTxnOps, api.MaxTxnOps), RequestBytes: max(cfg.MaxRequestBytes, api.MaxRequestBytes)},

		Raft: n.raft, Data: data, Clients: n.clients, Peers: n.peers, Subscribers: n.subscribers, Status: n.reporter, Policies: n.policies,
		Auth: authenticator, Users: n.users, Enforcer: n.enforcer, Members: n.members, Maintenance: n.maintenance, Usage: n.usage,
		Requests: m.requests, Audit: n.audit, Slow: audit.NewSlowLog(cfg.SlowRequest, users, cfg.Logger),
	})
	if err != nil {
		return err
	}
	if err := n.raft.Start(data.Get(), n.members, n.peers, n.server); err != nil {
		return err
	}
	n.peers.HandleSnapshot(n.raft.ReceiveSnapshot)
	return nil
}

// admitClients calls admit when the node knows what its first clients need, and then follows its leaf links until it stops.
func (n *Node) admitClients(starting context.Context, admit func()) {
	n.server.Stamper.AwaitLeader(starting)
	n.subscribers.SkipDowntime(starting)
	subscribers.TrackLeafLinks(n.ctx, subscribers.LeafOptions{
		Name: n.data.Name, DataDir: n.cfg.DataDir, Followers: n.maintenance.Followers, State: n.raft.State, History: n.maintenance.History, Clients: n.clients, Internal: n.internal,
		Delivery: n.subscribers, View: n.data.View, Barrier: n.enforcer.AwaitBarrier, Log: n.cfg.Logger,
	}, admit)
}

// servePeer routes what another node sends apart from Raft's messages. Only the membership manager
// exists before Raft has started.
func (n *Node) servePeer(m *nats.Msg) {
	switch started := n.raft.Started(); {
	case m.Subject == cluster.SubjectHello:
		n.members.AnswerHello(m)
	case m.Subject == cluster.SubjectDigest && started:
		n.maintenance.AnswerDigest(m)
	case m.Subject == cluster.SubjectApplied && started:
		go n.enforcer.AnswerApplied(n.ctx, m)
	case m.Subject == cluster.SubjectReady && started:
		cluster.Respond(m, n.reporter.Readiness() == nil)
	case m.Subject == limits.SubjectClients && started:
		go n.usage.Answer(n.ctx, m)
	case started:
		n.server.ServeForwarded(m)
	case m.Subject != cluster.SubjectDigest && m.Subject != cluster.SubjectApplied && m.Subject != limits.SubjectClients:
		routing.RespondError(m, api.Errorf(api.KindUnavailable, "this node is starting: try again"))
	}
}

// startWorkers starts what runs while the log is replayed, and afterwards.
func (n *Node) startWorkers(wg *sync.WaitGroup) {
	wg.Go(n.raft.Run)
	wg.Go(n.guardPublicSecret)
	wg.Go(func() { n.peers.WarnIfUnreachable(n.ctx) })
	wg.Go(func() {
		bootstrap.Locate(n.ctx, n.data.View, n.cfg.Join, func() bool { return n.raft.Role().Leader != 0 })
	})
	wg.Go(func() { n.members.Run(n.ctx, n.clients, n.server.Refresh) })
	wg.Go(func() { n.enforcer.Run(n.ctx, n.server) })
	wg.Go(func() { n.users.Run(n.ctx, n.internal) })
	wg.Go(func() {
		if err := n.server.Stamper.Run(n.ctx, n.internal); err != nil {
			n.fail(err)
		}
	})
	wg.Go(func() { n.cfg.issuers.Run(n.ctx, func(prefix string) { n.enforcer.Disconnect(n.ctx, prefix) }) })
	wg.Go(func() { n.saveRevocations() })
	wg.Go(func() { n.policies.Run(n.ctx, n.cfg.Logger) })
	wg.Go(func() { n.usage.Run(n.ctx) })
	wg.Go(func() { n.subscribers.Run(n.ctx) })
	wg.Go(func() { n.maintenance.Run(n.ctx) })
	if n.audit != nil {
		n.clients.OnRefusal(n.audit.Refused)
		wg.Go(func() { n.audit.Run(n.ctx) })
	}
}

func (n *Node) closeBuses() {
	if n.clients != nil {
		n.clients.Close()
	}
	if n.peers != nil {
		n.peers.Close()
	}
}
