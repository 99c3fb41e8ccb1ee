package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/tlslog"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// stopTimeout bounds the wait for requests in progress at shutdown.
const stopTimeout = 2 * time.Second

// Run serves until ctx ends. An error means that it could not start, or that the listener
// failed.
func Run(ctx context.Context, cfg Config) error {
	if err := cmp.Or(cfg.check(), cfg.checkTLS()); err != nil {
		return err
	}
	if err := cfg.checkUsers(ctx); err != nil {
		return err
	}
	l, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return fmt.Errorf("%w: choose another address with --listen", err)
	}
	s, err := newServer(cfg)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	defer s.visitors.Close()
	web := &http.Server{
		Handler: s.handler(), TLSConfig: cfg.TLS,
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 2 * time.Minute, WriteTimeout: 2 * time.Minute, IdleTimeout: 2 * time.Minute,
		ErrorLog: log.New(tlslog.New(cfg.Logger, "console"), "", 0),
	}
	scheme, serve := "http", func() error { return web.Serve(l) }
	if cfg.TLS != nil {
		scheme, serve = "https", func() error { return web.ServeTLS(l, "", "") }
	}
	cfg.Logger.Info("serving the console", "url", scheme+"://"+l.Addr().String(), "nats", svc.RedactURLs(cfg.NATS), "readOnly", cfg.ReadOnly)
	// Connect and start sampling the cluster's status at once, so that the first page has data. That is skipped with TLS: a
	// cluster with TLS usually requires a login, and would log the attempt as an authentication error.
	if cfg.NATSCerts == nil && cfg.Nodes == nil {
		go func() { _, _ = s.visitors.Anyone(ctx) }() // visitors see the error
	}
	go svc.TellReady(ctx, func(context.Context) error { return nil }) // ready as soon as it listens
	ended := make(chan error, 1)
	go func() { ended <- serve() }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	stopping, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if web.Shutdown(stopping) != nil {
		_ = web.Close() // its error adds nothing to that of Shutdown
	}
	return nil
}

// checkUsers refuses to expose a cluster to other machines if it has no authentication, or if it has TLS and the console does
// not. If the cluster does not answer now, the console starts, because each login checks again that authentication is enabled.
func (c *Config) checkUsers(ctx context.Context) error {
	if c.restricted() {
		return nil
	}
	if c.TLS == nil && !c.allowPlain {
		if demandsTLS(c.NATS) {
			return svc.PlainListenerError(c.Listen)
		}
		c.Logger.Warn("passwords are sent unencrypted: set --cert-file and --key-file, unless the console is behind a TLS proxy")
	}
	ctx, cancel := context.WithTimeout(ctx, page.Timeout)
	defer cancel()
	cl, err := c.connect(ctx)
	if errors.Is(err, client.ErrUnauthenticated) {
		return nil
	}
	if err != nil {
		c.Logger.Warn("no node is reachable yet", "nats", svc.RedactURLs(c.NATS), "error", err)
		return nil
	}
	defer cl.Close()
	if status, err := cl.AuthStatus(ctx); err == nil && !status.GetEnabled() {
		return svc.Usagef("--listen %s is reachable from other machines, but authentication is disabled: "+
			"run kvorum auth enable, use --client-cert-auth, or listen on 127.0.0.1", c.Listen)
	}
	return nil
}
