package etcd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/resources"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/hub"
	"github.com/kvorum/kvorum/services/etcd/internal/budget"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdadmin"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdlimits"
	"github.com/kvorum/kvorum/services/etcd/internal/kv"
	"github.com/kvorum/kvorum/services/etcd/internal/mux"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

const (
	// sendBytesMax: ranges come whole, however large.
	sendBytesMax = 1<<31 - 1
	// streamWorkers are goroutines that serve one call after the other. The stack of one that
	// is made for a call grows twice before its request is decoded. Calls and streams beyond
	// them get such a one.
	streamWorkers = 128
	// A client may send so much before it hears that it has arrived; gRPC allows more for a
	// request that is being read. Windows that adapt cost a ping and its answer for every few
	// requests.
	streamWindowBytes = 256 << 10
	smallWindowBytes  = 64 << 10 // where memory is scarce; grpc-go has no smaller one
	connWindowBytes   = 16 << 20
	// Each connection has a read buffer. The small one costs more system calls.
	readBufferBytes      = 32 << 10
	smallReadBufferBytes = 2 << 10
	// connectPause is between attempts to connect at the start: a refusal comes at once.
	connectPause = time.Second
	// stopTimeout bounds the wait for the calls that are under way at the end.
	stopTimeout = 5 * time.Second
)

// Run serves until ctx ends. An error means that it could not start, or that a
// listener failed.
func Run(ctx context.Context, cfg Config) error {
	if err := cmp.Or(cfg.checkHub(), cfg.checkExposure()); err != nil {
		return err
	}
	l, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return fmt.Errorf("%w: choose another address", err)
	}
	if cfg.TLS, err = cfg.listenerTLS(); err != nil {
		l.Close()
		return err
	}
	cfg.ProgressInterval = cmp.Or(cfg.ProgressInterval, defaultProgressInterval)
	return serve(ctx, cfg, l)
}

func serve(ctx context.Context, cfg Config, l net.Listener) error {
	defer l.Close()
	m := newMetrics()
	stop, err := m.expose(cfg)
	if err != nil {
		return err
	}
	defer stop()
	if cfg.Node == nil { // else that is the node's to tell
		go svc.TellReady(ctx, m.ready)
	}
	cfg.open = cfg.openAt(l.Addr())
	st := connect(ctx, cfg)
	if st == nil {
		return nil // it was stopped before
	}
	defer st.Client.Close()
	if cfg.NATSCerts != nil {
		go cfg.NATSCerts.WatchClient(st.Client.Conn())
	}
	if err := cfg.checkConnection(ctx, st); err != nil {
		return err
	}
	if cfg.Node == nil {
		followRevocations(ctx, cfg, st)
	}
	if ctx.Err() != nil {
		return nil // the lists may be incomplete, so no waiting client is served
	}
	m.store.Store(st)
	self, err := mux.NewLoop(st.ReceiveBytes(), sendBytesMax)
	if err != nil {
		return err
	}
	defer self.Close()
	s, err := newServers(cfg, st, m, self, l.Addr())
	if err != nil {
		return err
	}
	if cfg.Node == nil {
		cfg.Logger.Info("serving the etcd API", "address", l.Addr().String(), "nats", svc.RedactURLs(cfg.NATS))
		go tellReady(ctx, st, cfg.Logger)
		go reportPolicy(ctx, cfg, st, s.calls.clients.ID(), l.Addr(), s.calls.protection)
	} else {
		cfg.Logger.Info("serving the etcd API", "address", l.Addr().String())
		l = resources.LimitListener(l, cfg.Logger)
	}
	return s.serve(ctx, &cfg, l, self.Listener)
}

// tellReady logs once that the store behind the gateway serves.
func tellReady(ctx context.Context, st *upstream.Store, log *slog.Logger) {
	for st.Confirm(ctx, false) != nil {
		if !wait.Sleep(ctx, time.Second) {
			return
		}
	}
	log.Info("ready")
}

// connect waits until a node answers, however long that takes: the nodes may have
// been started at the same time. It is nil if ctx ends before. Clients that connect
// meanwhile wait as well.
func connect(ctx context.Context, cfg Config) *upstream.Store {
	for ctx.Err() == nil {
		c, err := client.Connect(ctx, cfg.NATS, cfg.connection()...)
		if err == nil {
			st := &upstream.Store{Client: c, Keyed: cfg.Key != "", OnHub: cfg.Hub.OnHub(), ExtraBytes: max(cfg.MaxRequestBytes-api.MaxRequestBytes, 0)}
			st.Timing = timing.Scale(cfg.ElectionTimeout)
			if cfg.Node != nil {
				st.Node = c.Conn().ConnectedServerName()
			}
			if _, err = st.Status(ctx, ""); err == nil {
				return st
			}
			c.Close()
		}
		if kind := api.KindOf(err); kind == api.KindUnauthenticated || kind == api.KindLoginFailed && cfg.Key == "" && cfg.NATSCerts != nil {
			err = upstream.Unauthenticated(cfg.Hub.OnHub())
		}
		cfg.Logger.Warn("no node is reachable yet: retrying", "nats", svc.RedactURLs(cfg.NATS), "error", err)
		wait.Sleep(ctx, connectPause)
	}
	return nil
}

// servers are what answers clients.
type servers struct {
	calls   interceptor
	grpc    *grpc.Server
	uploads *etcdlimits.Uploads // of grpc
	mixed   *mux.GRPCOverHTTP   // the same services, for connections that http serves
	http    *http.Server
	health  *health.Server
	watches *hub.Hub
	tls     mux.Terminator
	gone    <-chan struct{}
}

// newServers makes the servers of a gateway that listens at address.
func newServers(cfg Config, st *upstream.Store, m *metrics, self *mux.Loop, address net.Addr) (*servers, error) {
	s := &servers{tls: mux.NewTerminator(cfg.TLS, cfg.AllowPlain, cfg.Logger), gone: cfg.Gone, health: health.NewServer(), watches: st.NewHub(cfg.Logger)}
	s.watches.ProgressBeforeCompaction = cfg.ProgressBeforeCompaction
	s.calls.leader.store, s.calls.metrics = st, m
	s.calls.leader.partitioned = cfg.Partitioned
	s.calls.protection = newProtection(&cfg, st)
	s.calls.logins = etcdauth.NewLogins(st)
	s.calls.clients = newClients(st)
	memory := budget.MemoryBytes()
	s.calls.admission, s.uploads = newAdmission(memory), newUploads(memory, st, m)
	if err := etcdlimits.VerifyUploads(); err != nil {
		cfg.Logger.Warn("large writes do not wait in their clients, so a burst of them can exhaust the memory", "error", err)
	}
	s.grpc = grpc.NewServer(s.calls.options()...)
	s.mixed = mux.NewGRPCOverHTTP(st.ReceiveBytes(), &m.bytes.Received, &m.bytes.Sent, s.calls.options()...)
	pb.RegisterKVServer(s, &kv.Server{Store: st})
	pb.RegisterLeaseServer(s, newLeaseServer(st, s.calls.leader.cutOff))
	pb.RegisterWatchServer(s, &watchServer{store: st, hub: s.watches, clients: s.calls.clients, protection: s.calls.protection, interval: cfg.ProgressInterval})
	pb.RegisterClusterServer(s, &etcdadmin.ClusterServer{Store: st, Advertise: cfg.Advertise, Address: address.String(), TLS: cfg.TLS != nil, Inside: cfg.Node != nil})
	pb.RegisterMaintenanceServer(s, etcdadmin.NewMaintenanceServer(st, cfg.Logger))
	pb.RegisterAuthServer(s, etcdauth.NewServer(st, cfg.Logger, cfg.Key != ""))
	v3lockpb.RegisterLockServer(s, &lockServer{client: self.Client})
	v3electionpb.RegisterElectionServer(s, &electionServer{client: self.Client})
	grpc_health_v1.RegisterHealthServer(s, s.health)
	m.register(s.grpc)
	handler, err := newHandler(st, m, self.Conn)
	if err != nil {
		return nil, err
	}
	handler = etcdlimits.LimitJSONUploads(newTurns(fair.UploadBytes()), s.calls.protection.failHealth(handler))
	s.http = newHTTPServer(s.mixed.Handler(s.calls.admission.responses.TrackJSON(handler)), cfg.Logger)
	return s, nil
}

// RegisterService implements grpc.ServiceRegistrar for both gRPC servers.
func (s *servers) RegisterService(desc *grpc.ServiceDesc, impl any) {
	desc = convert.WithTxnLimit(desc)
	s.grpc.RegisterService(s.uploads.Apply(desc), impl)
	s.mixed.RegisterService(desc, impl)
}

// serve answers clients of both listeners until ctx ends or a listener fails.
func (s *servers) serve(ctx context.Context, cfg *Config, l, self net.Listener) error {
	port := mux.NewSplit(s.calls.clients.Listen(l), s.tls, &s.calls.metrics.bytes)
	ended := make(chan error, 4)
	work, stop := context.WithCancel(context.Background()) // what calls need until they have ended
	var wait sync.WaitGroup
	wait.Go(port.Run)
	wait.Go(func() { s.watches.Run(work) })
	wait.Go(func() { s.calls.clients.Run(work) })
	wait.Go(func() { s.calls.logins.FollowIssuers(work, s.calls.leader.store.IssuersDigest) })
	wait.Go(func() { s.calls.watchLeader(work) })
	wait.Go(func() {
		if err := s.followAuth(work, cfg); err != nil {
			ended <- err
		}
	})
	wait.Go(func() { ended <- s.grpc.Serve(port.GRPC) })
	wait.Go(func() { ended <- s.grpc.Serve(self) })
	wait.Go(func() { ended <- s.http.Serve(port.HTTP) })
	var err error
	select {
	case <-ctx.Done():
	case err = <-ended:
	}
	s.stop()
	stop()
	wait.Wait()
	return err
}

// stop takes no more calls, ends streams, whose clients go on elsewhere, and lets
// other calls finish, all within stopTimeout and before its node has gone.
func (s *servers) stop() {
	s.health.Shutdown()
	s.calls.streams.end(rpctypes.ErrGRPCStopped, true)
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, s.grpc.Stop)()
	go func() {
		select {
		case <-s.gone:
			cancel()
		case <-ctx.Done():
		}
	}()
	var wait sync.WaitGroup
	defer wait.Wait()
	wait.Go(func() {
		if s.http.Shutdown(ctx) != nil {
			_ = s.http.Close() // it says the same of each connection
		}
		s.mixed.Stop()
	})
	s.grpc.GracefulStop()
}
