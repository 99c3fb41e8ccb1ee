package node

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

// Main reads the flags of kvorum-node and runs it, or restores a backup.
func Main(ctx context.Context, args []string) error { return Gateway(nil).Main(ctx, args) }

// Main is Main of a program that has this gateway, for --etcd-listen.
func (g Gateway) Main(ctx context.Context, args []string) error {
	return Hosted{Etcd: g}.Main(ctx, args)
}

// Main is Main of a program that has these services.
func (h Hosted) Main(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == "restore" {
		return restoreMain(ctx, args[1:])
	}
	if len(args) > 0 && args[0] == "fill-secret" {
		return fillSecretMain(ctx, args[1:])
	}
	if mutant.Enabled {
		mutant.Plant(mutant.Bug(os.Getenv("KVORUM_MUTANT")))
	}
	cfg, err := readFlags(args)
	if err != nil {
		return err
	}
	cfg.Gateway, cfg.KeyValue = h.Etcd, h.KeyValue
	if cfg.Certs != nil {
		go cfg.Certs.Watch(ctx)
	}
	return Run(ctx, cfg)
}

// readFlags makes a configuration that check approves.
func readFlags(args []string) (cfg Config, err error) {
	fs := svc.Flags("kvorum-node")
	cfg.Version = svc.ProgramVersion()
	fs.StringVar(&cfg.Name, "name", "", "this node's name, unique in the cluster (default: the name stored in --data-dir, otherwise the host name)")
	peers := fs.String("peers", "", "the initial members and their peer addresses: NAME=HOST:PORT,...")
	fs.StringVar(&cfg.Join, "join", "", "client URLs of an existing cluster to join, instead of --peers; later used to find members that have moved")
	fs.StringVar(&cfg.Replaces, "replaces", "", "member to remove once this node has joined and is a voter")
	fs.BoolVar(&cfg.Standby, "standby", false, "join as a standby for another site: it has all data, never votes until it is promoted, and serves only the clients that are given its address")
	fs.Uint64Var(&cfg.LeaderPriority, "leader-priority", 0, "a leader with a lower priority than `N` hands over to this node, once it has been healthy for 10 s")
	fs.Var((*timing.Scale)(&cfg.ElectionTimeout), "election-timeout", "how long a leader may be silent before it is replaced, as a duration or in milliseconds, from 500ms to 1m. Other timeouts grow with it; use the same value on all nodes")
	fs.BoolVar(&cfg.LeaveOnStop, "leave-on-stop", false, "leave the cluster at shutdown, and rejoin at the next start; for clusters that scale down by stopping nodes")
	set := fs.String("statefulset", "", "this node's Kubernetes StatefulSet. The node leaves the cluster when it is scaled down; with one replica, it bootstraps without the other --peers")
	fs.StringVar(&cfg.DataDir, "data-dir", "", "data directory")
	fs.StringVar(&cfg.Listen, "listen", "127.0.0.1:4222", "address for NATS clients")
	origins := listenerFlags(fs, &cfg.Doors)
	fs.BoolVar(&cfg.LeafRequireReply, "leaf-require-reply", true, "drop requests from leaf links that have no reply subject; with =false, a hub's client can make any service there write keys. Use the same value on all nodes")
	fs.StringSliceVar(&cfg.InboxPrefixes, "inbox-prefixes", nil, "additional inbox prefixes for users who may read only some keys, besides _INBOX, _INBOX_USER and _INBOX_ROLE; all other clients may use any")
	fs.StringVar(&cfg.PeerListen, "peer-listen", "", "address for Raft traffic (default: the port in --peers, otherwise 7000, on every interface)")
	fs.StringVar(&cfg.RouteListen, "route-listen", "0.0.0.0:6222", "address for NATS routes from other nodes and fan-outs")
	fs.StringVar(&cfg.Advertise, "advertise", "", "host name or IP address to advertise to nodes and clients (default: the one in --peers, otherwise this machine's address)")
	routes := fs.String("routes", "", "additional route addresses of other nodes: HOST:PORT,...")
	fs.StringVar(&cfg.Token, "cluster-token", "", "distinguishes clusters whose members have the same names (default: the joined cluster's, otherwise "+cluster.DefaultToken+")")
	secret := fs.String("secret-file", "", "file with the cluster's secret, the same on every node")
	var files certs.Files
	files.Flags(fs)
	files.ListenerFlags(fs)
	files.GatewaysCRLFlag(fs)
	fs.BoolVar(&cfg.AllowPlain, "allow-plain", false, "accept NATS and etcd clients without TLS although a certificate is set")
	certs.ClientAuthFlag(fs, &cfg.ClientCertAuth)
	svc.AllowAnonymousFlag(fs, &cfg.AllowAnonymous)
	jwtKey := fs.String("jwt-key-file", "", "file with the JWT key, the same on every node. With a signing key, logins return JWTs; with a public key, nodes only verify them")
	fs.StringVar(&cfg.IssuersFile, "issuers-file", "", "YAML file with the Kubernetes and OIDC issuers whose tokens may log in, the same on every node; reloaded when it changes")
	fs.Var(newTTLFlag(&cfg.TokenTTL), "auth-token-ttl", "lifetime of the authentication tokens that this node issues, as a duration or in seconds; etcd gateways count it from the last use")
	fs.StringVar(&cfg.AuditLog, "audit-log", "", "file for the audit log of permitted and denied requests, without values; it may be rotated externally")
	retention := fs.String("auto-compaction-retention", "1h", "history to keep: a duration, 0 for all, or a number with --auto-compaction-mode")
	mode := fs.String("auto-compaction-mode", "", "what a bare number of --auto-compaction-retention counts, as in etcd: periodic for hours, or revision; empty: such a number is refused")
	fs.Uint64Var(&cfg.MinFreeBytes, "min-free-bytes", 512<<20, "free disk space below which writes that grow the store are refused")
	fs.Uint64Var(&cfg.QuotaBytes, "quota-bytes", 0, "size of the state above which writes that grow the store are refused; 0: no quota")
	fs.IntVar(&cfg.MaxSubscriptions, "max-subscriptions", natsbus.MaxSubscriptions, "maximum subscriptions per connection or leaf link, two for each watched key or prefix; each takes memory on all nodes")
	fs.IntVar(&cfg.MaxTxnOps, "max-txn-ops", api.MaxTxnOps, "maximum operations per transaction, from 128 to 10000; use the same value on all nodes")
	fs.IntVar(&cfg.MaxRequestBytes, "max-request-bytes", api.MaxRequestBytes, "maximum size of the keys and values of a write, from 1.5MiB to 12MiB; use the same value on all nodes")
	fs.Uint64Var(&cfg.LogRetainBytes, "log-retain-bytes", 1<<30, "maximum size of the Raft log that is kept for an unreachable node")
	fs.DurationVar(&cfg.ScrubInterval, "scrub-interval", 24*time.Hour, "interval between verifications of all checksums; 0 disables them")
	fs.DurationVar(&cfg.SlowRequest, "slow-request", time.Second, "log requests that take longer, and those that fail with a server error; 0 disables this log")
	fs.StringVar(&cfg.EtcdListen, "etcd-listen", "", "host:port for etcd clients; empty: disabled")
	fs.BoolVar(&cfg.EtcdProgressBeforeCompaction, "etcd-watch-progress-before-compaction", false, "at --etcd-listen: send progress to all quiet watches before compaction passes them, so that they can resume after a lost connection; clients must accept responses without events")
	fs.DurationVar(&cfg.EtcdProgressInterval, "watch-progress-notify-interval", 10*time.Minute, "at --etcd-listen: interval of progress notifications, for idle watches that request them")
	fs.StringSliceVar(&cfg.EtcdAdvertise, "etcd-advertise-client-urls", nil, "URLs of --etcd-listen, for endpoint discovery; empty: derived from --advertise")
	fs.BoolVar(&cfg.SharedDisk, "dev-shared-disk", false, "for kvorum dev, whose nodes share one directory")
	fs.Lookup("dev-shared-disk").Hidden = true
	keyValueFlags(fs, &cfg)
	policy.Flag(fs, &cfg.MayDiffer)
	monitor.Flag(fs, &cfg.MetricsListen)
	err = svc.ParseAndValidate(fs, args, func() (err error) {
		cfg.Routes, cfg.Doors.Origins = svc.List(*routes), svc.List(*origins)
		cfg.InboxPrefixes, cfg.MayDiffer = svc.List(cfg.InboxPrefixes...), svc.List(cfg.MayDiffer...)
		cfg.EtcdAdvertise = svc.List(cfg.EtcdAdvertise...)
		if cfg.Peers, err = ParsePeers(*peers); err != nil {
			return err
		}
		if cfg.Retention, err = ParseRetention(*mode, *retention); err != nil {
			return err
		}
		if *set != "" && cfg.LeaveOnStop {
			return svc.Usagef("--leave-on-stop and --statefulset are mutually exclusive: with --statefulset, the node decides when to leave")
		}
		if err := cfg.validate(); err != nil {
			return err
		}
		if cfg.Name == "" {
			cfg.Name = defaultName(cfg.DataDir)
		}
		cfg.Logger = slog.Default().With("node", cfg.Name)
		return cfg.loadFiles(*secret, *jwtKey, files)
	})
	if err != nil {
		return cfg, err
	}
	if *set != "" {
		if cfg.Set, err = statefulset.Open(*set); err != nil {
			return cfg, svc.Usagef("--statefulset: %v", err)
		}
	}
	if *secret == "" {
		return cfg, svc.Usagef("--secret-file is missing: routes between nodes require the cluster secret")
	}
	if err := cfg.check(); err != nil {
		return cfg, svc.Usagef("%v", err)
	}
	if cfg.PeerListen == "" {
		cfg.PeerListen = "0.0.0.0:" + cfg.peerPort()
	}
	return cfg, nil
}

// defaultName is that of the data, or this host's where there is none yet.
func defaultName(dir string) string {
	if known, _ := badgerstore.Inspect(dir); known.Name != "" {
		return known.Name
	}
	host, _ := os.Hostname() // check refuses an empty name
	name, _, _ := strings.Cut(host, ".")
	return name
}
