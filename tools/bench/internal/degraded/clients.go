package degraded

import (
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/kvorum/kvorum/internal/testkit/probe"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// connect returns a client that may use the given nodes. It calls begin while the client is at the
// first of them, so its watch and its lease start there on every system.
func (c *cluster) connect(ctx context.Context, nodes []*node, begin func(probe.Client) error) (probe.Client, error) {
	if c.system == kvorum {
		native, err := connectNative(ctx, nodes...)
		if err != nil {
			return nil, err
		}
		return probe.Native(native), begin(probe.Native(native))
	}
	endpoints := addresses(etcdPort, nodes...)
	v3, err := drivers.DialEtcd(endpoints[:1])
	if err != nil {
		return nil, err
	}
	defer v3.SetEndpoints(endpoints...)
	return probe.Etcd(v3), begin(probe.Etcd(v3))
}

func connectNative(ctx context.Context, nodes ...*node) (*client.Client, error) {
	return client.Connect(ctx, strings.Join(addresses(natsPort, nodes...), ","), client.GivenServersOnly(), client.NATS(drivers.DontRandomize))
}

func addresses(port string, nodes ...*node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.at(port))
	}
	return all
}

// connectStatus returns a node's leadingTerm. Its requests cause no traffic between nodes.
func (c *cluster) connectStatus(ctx context.Context, n *node) (func(context.Context) uint64, error) {
	if c.system == etcd {
		v3, err := drivers.DialEtcd(addresses(etcdPort, n))
		if err != nil {
			return nil, err
		}
		maintenance := etcdserverpb.NewMaintenanceClient(v3.ActiveConnection()) // v3.Status connects for each call
		return func(ctx context.Context) uint64 {
			if s, err := maintenance.Status(ctx, new(etcdserverpb.StatusRequest)); err == nil && s.Leader == s.Header.MemberId {
				return s.RaftTerm
			}
			return 0
		}, nil
	}
	native, err := connectNative(ctx, n)
	return func(ctx context.Context) uint64 {
		if s, err := native.StatusOf(ctx, n.Name); err == nil && s.Leader == n.Name {
			return s.Term
		}
		return 0
	}, err
}
