package node

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/authn"
)

// policy returns the settings that the node currently enforces and the services that it offers, for comparison with other nodes.
func (n *Node) policy() *kvpb.Policy {
	c := n.cfg
	p := policy.New(policy.Node, n.data.Name, c.MayDiffer)
	p.Standby = n.data.Standby()
	policy.SetListener(p, c.Certs, c.AllowPlain, c.ClientCertAuth)
	policy.SetProtected(p, c.protects())
	if err := n.unsaved.Load(); err != nil && *err != nil {
		policy.AddProblem(p, policy.CRLFile, "the revocation list cannot be saved",
			fmt.Sprintf("A restart with an older list would admit revoked certificates until you correct this: %v.", *err))
	}
	c.issuers.Report(p)
	n.replyGuard.Report(p)
	policy.Set(p, policy.JWTKeyFile, (*authn.JWT)(c.WebTokens).Digest())
	policy.Set(p, policy.AuthTokenTTL, c.tokenTTL().String())
	policy.Set(p, policy.InboxPrefixes, strings.Join(slices.Compact(slices.Sorted(slices.Values(c.InboxPrefixes))), ","))
	policy.SetIf(p, policy.NatsKV, c.NatsKV)
	if c.NatsKV {
		policy.Set(p, policy.NatsKVDomain, c.NatsKVDomain)
	}
	policy.SetIf(p, policy.EtcdListen, c.EtcdListen != "")
	policy.SetIf(p, policy.WebsocketListen, c.Doors.Websocket != "")
	policy.SetIf(p, policy.LeafListen, c.Doors.Leaf != "")
	if n.clients.AnyLeafPort() { // otherwise the setting has no effect, so nobody should compare it
		policy.SetIf(p, policy.LeafRequireReply, c.LeafRequireReply)
	}
	policy.Set(p, policy.MaxRequestBytes, strconv.Itoa(cmp.Or(c.MaxRequestBytes, api.MaxRequestBytes)))
	policy.Set(p, policy.MaxTxnOps, strconv.Itoa(cmp.Or(c.MaxTxnOps, api.MaxTxnOps)))
	policy.Set(p, policy.MaxSubscriptions, strconv.Itoa(cmp.Or(c.MaxSubscriptions, natsbus.MaxSubscriptions)))
	policy.Set(p, policy.QuotaBytes, strconv.FormatUint(c.QuotaBytes, 10))
	return p
}

var policyFamilies = []monitor.Family[*sample]{
	monitor.Gauges("kvorum_policy_findings", "Findings about a setting that differs from the other programs', is unsafe or is not in effect.",
		[]string{"program", "setting"}, func(s *sample, add func(float64, ...string)) {
			counts := map[[2]string]float64{}
			for _, f := range s.policies.Findings() {
				counts[[2]string{f.Program, f.Setting}]++
			}
			for labels, n := range counts {
				add(n, labels[:]...)
			}
		}),
}
