package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/mux"
)

// Config says how a gateway runs.
type Config struct {
	NATS string // URLs of the nodes' NATS servers, separated by commas
	// Nodes are the CAs of the nodes' certificates, for NATS with TLS; nil: the system's.
	Nodes nats.RootCAsHandler
	// NATSCerts are the CA and client certificate for the nodes, instead of Nodes.
	NATSCerts *certs.Source
	// Key is what the nodes know this gateway by, a NATS token. Without one it works until
	// users count.
	Key string
	// Node is the storage node in whose process the gateway is; nil: it is in none, and uses NATS.
	// Gone is closed when that answers nothing any more.
	Node      client.Node
	Gone      <-chan struct{}
	Listen    string        // host:port for gRPC and HTTP
	Certs     *certs.Source // for TLS at Listen; nil: there is none
	TLS       *tls.Config   // in the place of what is made of Certs
	Advertise []string      // client URLs that MemberList gives, for clients that look for endpoints; none: where they reached it
	// AllowPlain also accepts clients without TLS. ClientCertAuth requires a client certificate
	// from the CA of Certs.
	AllowPlain, ClientCertAuth bool
	// AllowAnonymous turns protected mode off: see internal/svc/protected.go.
	AllowAnonymous bool
	// ProgressInterval is how often a watch that asked for it hears of progress
	// while nothing changes.
	ProgressInterval time.Duration
	MetricsListen    string // see monitor.Flag
	Logger           *slog.Logger
	// ProgressBeforeCompaction sends progress to quiet watches before compaction passes them,
	// even if they did not ask for progress.
	ProgressBeforeCompaction bool
	// Hub is for NATS servers that are a hub's. With a subject prefix or credentials, all clients
	// act as the user of the hub's link, so Listen must be loopback unless ClientCertAuth is set.
	Hub svc.HubOptions

	// MaxRequestBytes bounds a write; 0: api.MaxRequestBytes. The nodes apply their own limit too.
	MaxRequestBytes int
	// Monitor is that of Node, instead of MetricsListen. It has the metrics of a member already.
	Monitor *monitor.Monitor
	// ElectionTimeout is that of the nodes, and scales the gateway's timeouts; 0: one second.
	ElectionTimeout time.Duration
	// Partitioned reports whether Node is cut off from its cluster. It may be nil.
	Partitioned func() bool
	// MayDiffer names the flags in which this gateway differs from the other programs on purpose.
	MayDiffer []string

	open            string // see openAt
	natsCertificate bool   // NATSCerts has a client certificate
}

// Defaults and bounds, etcd's own.
const (
	defaultProgressInterval = 10 * time.Minute
	minProgressInterval     = 100 * time.Millisecond
	checkTimeout            = 4 * time.Second // of --check
)

// Main reads the command line and runs a gateway until ctx ends.
func Main(ctx context.Context, args []string) error {
	fs := svc.Flags("kvorum-etcd")
	var cfg Config
	var files, natsFiles certs.Files
	fs.StringVar(&cfg.NATS, "nats", "nats://127.0.0.1:4222", "NATS URLs of one or more nodes, separated by commas")
	fs.StringVar(&cfg.Listen, "listen", "127.0.0.1:2379", "host:port for etcd clients")
	fs.StringSliceVar(&cfg.Advertise, "advertise-client-urls", nil, "URLs of all gateways, for endpoint discovery; clients that use it connect to no others. Empty: only the address that the client used")
	fs.DurationVar(&cfg.ProgressInterval, "watch-progress-notify-interval", defaultProgressInterval, "interval of progress notifications, for idle watches that request them")
	fs.BoolVar(&cfg.ProgressBeforeCompaction, "watch-progress-before-compaction", false, "send progress to all quiet watches before compaction passes them, so that they can resume after a lost connection; clients must accept responses without events")
	fs.IntVar(&cfg.MaxRequestBytes, "max-request-bytes", api.MaxRequestBytes, "maximum size of a write, from 1.5MiB to 12MiB; use the nodes' value")
	fs.Var((*timing.Scale)(&cfg.ElectionTimeout), "election-timeout", "the nodes' value, as a duration or in milliseconds; the gateway's timeouts grow with it")
	secretFile := fs.String("secret-file", "", "`file` with the cluster secret or the gateway key; required when authentication is enabled")
	natsFiles.NATSFlags(fs)
	cfg.Hub.Flags(fs)
	files.Flags(fs)
	files.ListenerFlags(fs)
	certs.ClientAuthFlag(fs, &cfg.ClientCertAuth)
	fs.BoolVar(&cfg.AllowPlain, "allow-plain", false, "accept clients without TLS although a certificate is set, or the nodes use TLS")
	svc.AllowAnonymousFlag(fs, &cfg.AllowAnonymous)
	policy.Flag(fs, &cfg.MayDiffer)
	monitor.Flag(fs, &cfg.MetricsListen)
	check := fs.Bool("check", false, "check the health of the gateway at --listen and exit, with 0 if it is ready. With --client-cert-auth, it presents --cert-file")
	err := svc.ParseAndValidate(fs, args, func() error {
		cfg.Advertise, cfg.MayDiffer, cfg.Logger = svc.List(cfg.Advertise...), svc.List(cfg.MayDiffer...), slog.Default()
		if err := cfg.validate(); err != nil || *check {
			return err
		}
		if err := files.CheckListener(cfg.ClientCertAuth, cfg.AllowPlain); err != nil {
			return svc.Usagef("%v", err)
		}
		if err := cfg.read(*secretFile, natsFiles, files); err != nil {
			return err
		}
		return cmp.Or(cfg.checkHub(), cfg.checkExposure())
	})
	if err != nil {
		return err
	}
	if *check {
		secure, err := probeTLS(files, cfg.ClientCertAuth)
		if err != nil {
			return err
		}
		return checkReady(ctx, cfg.Listen, secure)
	}
	if cfg.Certs != nil {
		go cfg.Certs.Watch(ctx)
	}
	return Run(ctx, cfg)
}

func (c *Config) validate() error {
	switch {
	case c.NATS == "":
		return svc.Usagef("--nats is missing: specify the NATS URL of at least one node")
	case c.Listen == "":
		return svc.Usagef("--listen is missing")
	case c.MaxRequestBytes != 0 && (c.MaxRequestBytes < api.MaxRequestBytes || c.MaxRequestBytes > api.RequestBytesCeiling):
		return svc.Usagef("--max-request-bytes %d: want %d to %d", c.MaxRequestBytes, api.MaxRequestBytes, api.RequestBytesCeiling)
	case c.ProgressInterval < minProgressInterval:
		return svc.Usagef("--watch-progress-notify-interval %v: want at least %v", c.ProgressInterval, minProgressInterval)
	}
	if err := policy.CheckFlag(c.MayDiffer); err != nil {
		return svc.Usagef("%v", err)
	}
	return nil
}

// keyPrefix begins a gateway's key. A file may hold that instead of the secret of which it
// is made, and with which one could do more.
const keyPrefix = "kv-gateway-"

// read reads the files that flags name.
func (c *Config) read(secretFile string, natsFiles, files certs.Files) (err error) {
	if secretFile != "" {
		key, err := svc.ReadSecret(secretFile)
		if err != nil {
			return err
		}
		if !strings.HasPrefix(key, keyPrefix) {
			key = api.SecretToken("gateway", key)
		}
		c.Key = key
	}
	c.natsCertificate = natsFiles.Cert != ""
	if c.NATSCerts, err = natsFiles.LoadNATS(c.Logger); err != nil || !files.Given() {
		return err
	}
	c.Certs, err = files.Load(c.Logger)
	return err
}

// connection are the options of the connection to the nodes.
func (c *Config) connection() []client.Option {
	opts := []client.Option{client.Timeout(timing.Scale(c.ElectionTimeout).Request())}
	if c.Node != nil {
		return append(opts, client.Inside(c.Node, c.Key))
	}
	opts = append(opts, c.Hub.Client()...)
	if c.open != "" {
		opts = append(opts, client.NATS(nats.Name(api.OpenGatewayPrefix+c.open+" "+api.SelfFailover)))
	} else { // the name tells the node that the cluster serves etcd's API
		opts = append(opts, client.NATS(nats.Name("kvorum-etcd "+api.SelfFailover)))
	}
	if c.Key != "" {
		opts = append(opts, client.NATS(nats.Token(c.Key)))
	}
	if s := c.NATSCerts; s != nil {
		opts = append(opts, client.NATS(nats.Secure(s.ClientConfig()), nats.ClientTLSConfig(nil, s.Roots)))
	} else if c.Nodes != nil {
		opts = append(opts, client.NATS(nats.ClientTLSConfig(nil, c.Nodes)))
	}
	return opts
}

// listenerTLS returns the TLS configuration of the client port, nil if it has none.
func (c *Config) listenerTLS() (*tls.Config, error) {
	switch {
	case c.ClientCertAuth && (c.Certs == nil || c.TLS != nil || c.AllowPlain):
		return nil, errors.New("ClientCertAuth requires Certs, and cannot be combined with TLS or AllowPlain")
	case c.ClientCertAuth:
		return c.Certs.MutualConfig(mux.Protocols...)
	case c.TLS == nil && c.Certs != nil:
		return c.Certs.ServerConfig(mux.Protocols...)
	}
	return c.TLS, nil
}
