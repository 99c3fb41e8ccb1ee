package etcd

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// authInterval is how often an exposed gateway asks whether authentication is enabled. It cannot wait for its connection to
// close instead, because a NATS hub keeps that open.
const authInterval = time.Second

const ownLoginAdvice = "connect to the nodes with --secret-file instead, set --client-cert-auth, or listen on loopback"

// exposed reports whether clients on other machines can connect without a certificate.
func (c *Config) exposed() bool { return !c.ClientCertAuth && !svc.IsLoopback(c.Listen) }

// openAt returns the listener's address if it gives other machines full access while authentication is disabled, and otherwise
// "". It also returns "" for a gateway inside a node, because the node reports that listener itself.
func (c *Config) openAt(address net.Addr) string {
	if !c.exposed() || !c.AllowAnonymous || c.Node != nil {
		return ""
	}
	return address.String()
}

// checkExposure refuses settings with which the listener would be weaker than the gateway's connection to the nodes.
func (c *Config) checkExposure() error {
	switch {
	case !c.exposed():
		return nil
	case strings.Contains(c.NATS, "@"):
		return svc.Usagef("--nats contains a login, which every client of --listen %s would share: %s", c.Listen, ownLoginAdvice)
	case c.plain() && (c.NATSCerts != nil || c.Nodes != nil || svc.RequiresTLS(c.NATS)):
		return svc.PlainListenerError(c.Listen)
	case c.natsCertificate && !slices.Contains(c.MayDiffer, policy.ClientCertAuth):
		return svc.Usagef("the gateway presents --nats-cert-file to the nodes, but --listen %s would admit other machines without a certificate: "+
			"set --client-cert-auth, or --may-differ client-cert-auth if that is intended", c.Listen)
	}
	return nil
}

// plain reports whether the listener lacks TLS without a setting that allows that.
func (c *Config) plain() bool { return c.Certs == nil && c.TLS == nil && !c.AllowPlain }

// checkConnection is checkExposure for what only the connection shows: a node may require TLS of any URL, and the leaf link of
// a NATS server in between may log in as a user.
func (c *Config) checkConnection(ctx context.Context, st *upstream.Store) error {
	if !c.exposed() || c.Node != nil {
		return nil
	}
	if _, err := st.Client.Conn().TLSConnectionState(); err == nil && c.plain() {
		return svc.PlainListenerError(c.Listen)
	}
	for ctx.Err() == nil {
		auth, err := st.Client.AuthStatus(ctx)
		if err == nil {
			return c.checkUser(auth)
		}
		c.Logger.Warn("no node has said whether authentication is enabled: retrying", "error", err)
		wait.Sleep(ctx, connectPause)
	}
	return nil
}

// checkUser fails if the nodes take the gateway's own connection for that of a user.
func (c *Config) checkUser(auth *kvpb.AuthStatusResponse) error {
	if !auth.GetEnabled() || auth.GetUser() == "" {
		return nil
	}
	return svc.Usagef("every client of --listen %s would act as %q, the user of the gateway's NATS connection: %s", c.Listen, auth.GetUser(), ownLoginAdvice)
}

// followAuth keeps the gateway informed of whether authentication is enabled, until ctx ends. A gateway that is not exposed begins
// to ask only when a proxy has forwarded a stranger. It returns an error if the gateway must stop.
func (s *servers) followAuth(ctx context.Context, cfg *Config) error {
	guard, exposed, warned := s.calls.protection, cfg.exposed(), false
	if !exposed {
		select {
		case <-guard.strangerCalled:
		case <-ctx.Done():
			return nil
		}
	}
	for more := true; more; more = wait.Idle(ctx, authInterval) {
		auth, err := guard.store.Client.AuthStatus(ctx)
		if err != nil {
			continue // calls fail too, or get the last answer
		}
		if err := cfg.checkUser(auth); exposed && err != nil {
			return err
		}
		guard.authEnabled.Store(auth.GetEnabled())
		guard.authDisabled.Store(!auth.GetEnabled())
		if !auth.GetEnabled() {
			s.calls.streams.endIf(errProtected, guard.appliesTo)
			if cfg.open != "" && !warned {
				cfg.Logger.Warn("anonymous clients can read and write every key: "+api.OpenListenerAdvice, "listeners", "etcd "+cfg.open)
			}
		}
		warned = !auth.GetEnabled()
	}
	return nil
}
