package etcd

import (
	"cmp"
	"context"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/programs/policy"
	"github.com/kvorum/kvorum/internal/protocol/usage"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/store"
)

// refusedPolicyPause is between reports to a node that refuses them, unless the gateway reconnects: a node of
// an earlier release, or any node if authentication is enabled and the gateway has no key.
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

// reportPolicy sends the policy of a gateway with a process of its own to a node, until ctx ends.
func reportPolicy(ctx context.Context, cfg Config, st *store.Store, id string, address net.Addr) {
	host, _ := os.Hostname() // the address alone may do
	var refused time.Time
	var refusedOn uint64
	for range wait.Every(ctx, policy.Interval) {
		connection := st.Client.Conn().Stats().Reconnects
		if connection == refusedOn && time.Since(refused) < refusedPolicyPause {
			continue
		}
		_, err := clientStore{st}.Report(ctx, &kvpb.GatewayRequest{Id: id, Policy: cfg.policy(host + "/" + address.String())})
		switch api.KindOf(err) {
		case api.KindBadRequest, api.KindUnknownOperation, api.KindPermissionDenied:
			refused, refusedOn = time.Now(), connection
		}
	}
}

// followRevocations merges the revocation lists of the gateway's node with its own, once for each connection. The first attempt
// precedes its return, and so the first client. It goes on in the background until ctx ends.
func followRevocations(ctx context.Context, cfg Config, st *store.Store) {
	var merged uint64 // the number of the connection, from 1
	merge := func() {
		connection := st.Client.Conn().Stats().Reconnects + 1
		if connection == merged {
			return
		}
		err := policy.FetchRevocations(cfg.Certs, func(ask *kvpb.RevocationsPage) (*kvpb.RevocationsPage, error) {
			resp, err := clientStore{st}.Report(ctx, &kvpb.GatewayRequest{Id: usage.GatewaySuffix, Revocations: ask})
			return resp.Revocations, err
		})
		if api.KindOf(err).Retryable() {
			return
		}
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
