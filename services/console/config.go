package console

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// Config says how a console runs.
type Config struct {
	NATS      string              // URLs of the nodes' NATS servers, separated by commas, without logins
	Nodes     nats.RootCAsHandler // the CAs of the nodes' certificates; nil uses the system's CAs
	Listen    string              // host:port for browsers
	Published bool                // treat Listen as loopback, as for a container port that is published on 127.0.0.1
	TLS       *tls.Config         // for Listen; nil disables TLS
	ReadOnly  bool                // nothing can be changed
	Logger    *slog.Logger
	// NATSCerts are the CA and client certificate for the nodes, instead of Nodes.
	NATSCerts *certs.Source
	// Hub has the options for connecting through an external NATS server (a hub) that has a leaf link to the cluster. With
	// credentials for the hub, the console has no login page, so Listen must be a loopback address or require client
	// certificates.
	Hub svc.HubOptions

	allowPlain     bool          // serve other machines without TLS although the nodes use TLS
	certs          *certs.Source // the source of the certificates in TLS
	clientCertAuth bool          // TLS requires a client certificate
}

// Main reads the command line and runs a console until ctx ends.
func Main(ctx context.Context, args []string) error {
	fs := svc.Flags("kvorum-console")
	var cfg Config
	var files, natsFiles certs.Files
	fs.StringVar(&cfg.NATS, "nats", "nats://127.0.0.1:4222", "NATS URLs of one or more nodes, separated by commas")
	fs.StringVar(&cfg.Listen, "listen", "127.0.0.1:4280", "host:port for browsers. A non-loopback address requires authentication or --client-cert-auth")
	fs.BoolVar(&cfg.Published, "published-on-loopback", false, "treat --listen as loopback, for a container whose port is published on 127.0.0.1")
	fs.BoolVar(&cfg.ReadOnly, "read-only", false, "disable all changes")
	natsFiles.NATSFlags(fs)
	cfg.Hub.Flags(fs)
	fs.StringVar(&files.Cert, "cert-file", "", "`file` with the console's certificate, for HTTPS")
	fs.StringVar(&files.Key, "key-file", "", "`file` with the key of that certificate")
	fs.StringVar(&files.CA, "ca-file", "", "`file` with the CA of the browsers' certificates; used only with --client-cert-auth")
	files.ListenerFlags(fs)
	certs.ClientAuthFlag(fs, &cfg.clientCertAuth)
	fs.BoolVar(&cfg.allowPlain, "allow-plain", false, "serve other machines without HTTPS although the nodes use TLS, for a console behind a TLS proxy")
	err := svc.ParseAndValidate(fs, args, func() error {
		cfg.Logger = slog.Default()
		if err := cfg.check(); err != nil {
			return err
		}
		if err := cfg.read(natsFiles, files); err != nil {
			return err
		}
		return cfg.checkTLS()
	})
	if err != nil {
		return err
	}
	if cfg.certs != nil {
		go cfg.certs.Watch(ctx)
	}
	return Run(ctx, cfg)
}

// read loads the certificate files that the flags name.
func (c *Config) read(natsFiles, files certs.Files) (err error) {
	if err := files.CheckListener(c.clientCertAuth, c.allowPlain); err != nil {
		return svc.Usagef("%v", err)
	}
	serverConfig := (*certs.Source).MutualConfig
	if !c.clientCertAuth {
		// With a CA, browsers would prompt for a certificate that has no effect.
		serverConfig, files.CA = (*certs.Source).ServerConfig, ""
	}
	if c.NATSCerts, err = natsFiles.LoadNATS(c.Logger); err != nil || !files.Given() {
		return err
	}
	if c.certs, err = files.Load(c.Logger); err == nil {
		c.TLS, err = serverConfig(c.certs, "h2", "http/1.1")
	}
	return err
}

func (c *Config) check() error {
	if strings.Contains(c.NATS, "@") {
		return svc.Usagef("--nats contains credentials, which every visitor would share: remove them; the console asks for a login if authentication is enabled")
	}
	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		return svc.Usagef("--listen %q: want HOST:PORT", c.Listen)
	}
	if err := c.Hub.Check(); err != nil {
		return svc.Usagef("%v", err)
	}
	if c.Hub.Creds != "" && !c.restricted() {
		return svc.Usagef("with --creds, every visitor acts as the user of the hub's link: listen on loopback, or use --client-cert-auth")
	}
	return nil
}

// checkTLS refuses to serve other machines without TLS if the connection to the nodes has it.
func (c *Config) checkTLS() error {
	if c.TLS == nil && !c.local() && !c.allowPlain && (c.NATSCerts != nil || c.Nodes != nil || svc.RequiresTLS(c.NATS)) {
		return svc.PlainListenerError(c.Listen)
	}
	return nil
}

// local reports whether the console is reachable only from this machine. Then it needs no login while the
// cluster has no authentication.
func (c *Config) local() bool {
	host, _, _ := net.SplitHostPort(c.Listen)
	return c.Published || loopback(host)
}

// restricted reports whether the listener itself keeps strangers out, so that a cluster without
// users may be shown without a login.
func (c *Config) restricted() bool { return c.local() || c.clientCertAuth }

// loopback reports whether a host is this machine, regardless of DNS.
func loopback(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// connect opens a connection, without a login unless options have one.
func (c *Config) connect(ctx context.Context, options ...nats.Option) (*client.Client, error) {
	opts := append([]nats.Option{nats.Name("kvorum-console " + api.SelfFailover)}, options...)
	if s := c.NATSCerts; s != nil {
		opts = append(opts, nats.Secure(s.ClientConfig()), nats.ClientTLSConfig(nil, s.Roots))
	} else if c.Nodes != nil {
		opts = append(opts, nats.ClientTLSConfig(nil, c.Nodes))
	}
	cl, err := client.Connect(ctx, c.NATS, append(c.Hub.Client(), client.Timeout(page.Timeout), client.NATS(opts...))...)
	switch {
	case errors.Is(err, client.ErrLoginFailed): // also without a login, if the console has a certificate
		return nil, client.ErrUnauthenticated
	case err == nil && c.NATSCerts != nil:
		go c.NATSCerts.WatchClient(cl.Conn())
	}
	return cl, err
}
