package etcd

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// refusedPolicyPause is how long the gateway stops reporting its settings (policy) after the node has refused a report, unless
// the gateway reconnects. A node refuses these reports if authentication is enabled and the gateway has no key.
const refusedPolicyPause = 10 * time.Minute

// policy returns what the gateway enforces now.
func (c *Config) policy(name string) *kvpb.Policy {
	p := policy.New(policy.Gateway, name, c.MayDiffer)
	policy.SetListener(p, c.Certs, c.AllowPlain, c.ClientCertAuth)
	policy.Set(p, policy.MaxRequestBytes, strconv.Itoa(cmp.Or(c.MaxRequestBytes, api.MaxRequestBytes)))
	if c.NATSCerts != nil {
		policy.AddReloadFailure(p, c.NATSCerts.Trust().Failure)
	}
	return p
}

// reportPolicy regularly sends the gateway's settings (policy) to a node, until ctx ends. It is for a gateway that runs in its
// own process.
func reportPolicy(ctx context.Context, cfg Config, st *upstream.Store, id string, address net.Addr, guard *protection) {
	host, _ := os.Hostname() // if this fails, the address alone names the gateway
	var refused time.Time
	var refusedOn uint64
	for range wait.Every(ctx, policy.Interval) {
		connection := st.Client.Conn().Stats().Reconnects
		if connection == refusedOn && time.Since(refused) < refusedPolicyPause {
			continue
		}
		own := cfg.policy(host + "/" + address.String())
		guard.report(own)
		_, err := clientStore{st}.Report(ctx, &kvpb.GatewayRequest{Id: id, Policy: own})
		switch api.KindOf(err) {
		case api.KindBadRequest, api.KindPermissionDenied:
			refused, refusedOn = time.Now(), connection
		}
	}
}

// followRevocations merges the certificate revocation lists of the connected node with the gateway's own, once for each
// connection to a node. It returns when a node has sent or refused the lists for the first time, and continues in the background
// until ctx ends.
func followRevocations(ctx context.Context, cfg Config, st *upstream.Store) {
	var merged uint64 // the last connection whose lists were merged, counted from 1
	merge := func() {
		connection := st.Client.Conn().Stats().Reconnects + 1
		if connection == merged {
			return
		}
		err := policy.FetchRevocations(cfg.Certs, func(ask *kvpb.RevocationsPage) (*kvpb.RevocationsPage, error) {
			return awaitRevocations(ctx, st, ask, cfg.Logger)
		})
		if err != nil && ctx.Err() == nil {
			cfg.Logger.Warn("cannot read the node's revocation lists: only --crl-file applies", "error", err)
		}
		merged = connection
	}
	merge()
	go func() {
		for range wait.Every(ctx, policy.Interval) {
			merge()
		}
	}()
}

// awaitRevocations asks for a page of the certificate revocation lists. It retries until a node sends the page, until the node or
// a NATS server in between refuses the request, or until ctx ends.
func awaitRevocations(ctx context.Context, st *upstream.Store, ask *kvpb.RevocationsPage, log *slog.Logger) (*kvpb.RevocationsPage, error) {
	for {
		resp := new(kvpb.GatewayResponse)
		err := st.Client.Call(ctx, api.SubjectGateway, &kvpb.GatewayRequest{Id: usage.GatewaySuffix, Revocations: ask}, resp)
		if denied := st.Client.Conn().LastError(); err != nil && deniesGatewaySubject(denied) {
			return nil, denied
		}
		if !api.KindOf(err).Retryable() || !wait.Sleep(ctx, connectPause) {
			return resp.Revocations, err
		}
		log.Warn("no node has sent its revocation lists yet: retrying", "error", err)
	}
}

// deniesGatewaySubject reports whether err is a NATS hub's permission violation for api.SubjectGateway. NATS reports the
// violation as an error of the connection, while the request itself only times out.
func deniesGatewaySubject(err error) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), api.SubjectGateway)
}
