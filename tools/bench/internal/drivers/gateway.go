package drivers

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// gateway is Kvorum behind three gateways that speak etcd's API, each beside a
// node or in its process, with the clients that etcd has. There is no watch fan-out:
// gateways read the feed themselves.
type gateway struct {
	Kvorum
	urls []string // of the gateways
}

func (g *gateway) Name() string {
	if g.inside {
		return "gateway-inside"
	}
	return "gateway"
}
func (g *gateway) Has(k Kind) bool {
	return !slices.Contains([]Kind{FanOut, Outliving, Replacing, Saving, Exporting, Importing, Resizing, WithLeaves}, k)
}

func (g *gateway) Start(ctx context.Context, dir string) error {
	g.urls = nil
	if err := g.Kvorum.Start(ctx, dir); err != nil {
		return err
	}
	if g.inside {
		for _, at := range g.etcd {
			g.urls = append(g.urls, "http://"+at)
		}
		return g.Ready(ctx)
	}
	ports, err := procs.FreePorts(6)
	if err != nil {
		return err
	}
	for i := range 3 {
		name := fmt.Sprintf("gateway-%d", i+1)
		p := g.group.Add(dir, name, filepath.Join(g.Bin, "kvorum-etcd"), "--nats", g.URLs[i], "--secret-file", filepath.Join(dir, "secret"),
			"--listen", ports[i], "--pprof-listen", ports[3+i])
		p.Stateless = true
		g.Profiled[name] = ports[3+i]
		g.urls = append(g.urls, "http://"+ports[i])
		if err := p.Start(); err != nil {
			return err
		}
	}
	return g.Ready(ctx)
}

func (g *gateway) Ready(ctx context.Context) error { return etcdReady(ctx, g.urls) }

func (g *gateway) Open(ctx context.Context, connections int, to Place) (Session, error) {
	urls, err := to.Of(ctx, g, g.urls)
	if err != nil {
		return nil, err
	}
	return openEtcd(urls, connections, to, g.user)
}
