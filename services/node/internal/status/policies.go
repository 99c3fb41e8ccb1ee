package status

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// This file keeps the policies that the other programs of a cluster have announced to a node, and compares them with the
// node's own. A policy lists the settings that should be the same throughout a cluster.

// policyProgramsMax and policyBytesMax bound the stored policies for each kind of program. The limits are per kind so that gateways
// cannot displace nodes, and they let a status response fit into one message.
const (
	policyProgramsMax = 128
	policyBytesMax    = 192 << 10
)

// Policies has the current policies. Its methods may be called from any goroutine.
type Policies struct {
	own    func() *kvpb.Policy
	nc     *nats.Conn
	source *certs.Source // nil without TLS

	mu        sync.Mutex
	announced map[string]policyAnnouncement // by policy.Label
}

type policyAnnouncement struct {
	*kvpb.Policy
	bytes int
	at    time.Time
}

// NewPolicies returns a registry that listens until nc, a connection to the internal account, is closed.
func NewPolicies(nc *nats.Conn, node string, source *certs.Source, own func() *kvpb.Policy) (*Policies, error) {
	r := &Policies{own: own, nc: nc, source: source, announced: map[string]policyAnnouncement{}}
	_, err := nc.Subscribe(policy.Subject, func(m *nats.Msg) {
		if p := new(kvpb.Policy); proto.Unmarshal(m.Data, p) == nil && policy.Check(p) == nil {
			r.add(p, time.Now())
		}
	})
	if err != nil {
		return nil, err
	}
	_, err = nc.Subscribe(policy.RevocationsSubject(node), func(m *nats.Msg) {
		if ask := new(kvpb.RevocationsPage); proto.Unmarshal(m.Data, ask) == nil {
			body, _ := proto.Marshal(r.Revocations(ask, api.MaxPayloadBytes)) // cannot fail: its only string is ASCII
			_ = m.Respond(body)                                               // if this fails, the fan-out asks again
		}
	})
	return r, err
}

// Revocations returns a page of the node's revocation lists.
func (r *Policies) Revocations(ask *kvpb.RevocationsPage, replyBytes int) *kvpb.RevocationsPage {
	return policy.RevocationsPage(r.source, ask, replyBytes)
}

// add stores a policy, and reports whether there was room.
func (r *Policies) add(p *kvpb.Policy, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire(now)
	a := policyAnnouncement{p, proto.Size(p), now}
	programs, bytes := 1, a.bytes
	for _, other := range r.announced {
		if other.Kind == p.Kind && other.Name != p.Name {
			programs, bytes = programs+1, bytes+other.bytes
		}
	}
	if programs > policyProgramsMax || bytes > policyBytesMax {
		return false
	}
	r.announced[policy.Label(p)] = a
	return true
}

// expire drops old announcements. r.mu is locked.
func (r *Policies) expire(now time.Time) {
	maps.DeleteFunc(r.announced, func(_ string, a policyAnnouncement) bool { return now.Sub(a.at) > policy.Lifetime })
}

// Relay announces the policy of an etcd gateway to the other nodes. A gateway is an ordinary client, so it cannot publish in the
// internal account itself.
func (r *Policies) Relay(p *kvpb.Policy) error {
	if p.Kind != policy.Gateway {
		return api.Errorf(api.KindBadRequest, "the kind of the policy must be %s", policy.Gateway)
	}
	if err := policy.Check(p); err != nil {
		return err
	}
	if !r.add(p, time.Now()) {
		return api.Errorf(api.KindOverloaded, "too many gateways report their policies")
	}
	return policy.Publish(r.nc, p)
}

// all returns the node's own policy, and then the others.
func (r *Policies) all() []*kvpb.Policy {
	all := []*kvpb.Policy{r.own()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire(time.Now())
	for _, label := range slices.Sorted(maps.Keys(r.announced)) {
		if label != policy.Label(all[0]) {
			all = append(all, r.announced[label].Policy)
		}
	}
	return all
}

// Reported returns the policies to include in this node's diagnostics. It leaves out those of other nodes, which report their
// own.
func (r *Policies) Reported() []*kvpb.Policy {
	all := r.all()
	own := all[0]
	return slices.DeleteFunc(all, func(p *kvpb.Policy) bool { return p != own && p.Kind == policy.Node })
}

// Protected returns the labels of the programs that protected mode would close to other machines.
func (r *Policies) Protected() []string { return policy.Protected(r.all()) }

// Findings compares all policies.
func (r *Policies) Findings() []policy.Finding { return policy.Compare(r.all()) }

// Run announces the node's policy, and logs where it differs from the other programs' policies, until ctx ends. A difference is
// logged only when it is seen twice in a row, because the first time some announcements may not have arrived yet.
func (r *Policies) Run(ctx context.Context, log *slog.Logger) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { policy.Announce(ctx, r.nc, r.own) })
	var seen map[string]int // for each setting, how many times in a row it has differed
	for range wait.Every(ctx, policy.Interval) {
		all, now := r.all(), map[string]int{}
		for _, f := range policy.Compare(all) {
			if !f.Differs || f.Program != policy.Label(all[0]) {
				continue
			}
			if now[f.Setting] = seen[f.Setting] + 1; now[f.Setting] == 2 {
				log.Warn("this node differs from the rest of the cluster: "+f.Summary, "setting", f.Setting, "advice", f.Detail)
			}
		}
		seen = now
	}
}
