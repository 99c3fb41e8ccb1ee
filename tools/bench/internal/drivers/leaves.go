package drivers

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// StartLeaves starts stock NATS servers as leaf nodes, and returns their URLs once each
// reaches the store.
func (k *Kvorum) StartLeaves(ctx context.Context, dir string, g *procs.Group, n int) (urls []string, err error) {
	ports, err := procs.FreePorts(n)
	if err != nil {
		return nil, err
	}
	for i, listen := range ports {
		name := fmt.Sprintf("leaf-%d", i+1)
		file := filepath.Join(dir, name+".conf")
		conf := fmt.Sprintf("listen: %q\nserver_name: %s\nleafnodes { remotes: [{ no_randomize: true, urls: [\"nats://%s\"] }] }\n",
			listen, name, strings.Join(Rotate(k.leafPorts, i), `", "nats://`))
		if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
			return nil, err
		}
		g.Add(dir, name, filepath.Join(k.Bin, "nats-server"), "-c", file)
		urls = append(urls, "nats://"+listen)
	}
	if err := g.Start(); err != nil {
		return nil, err
	}
	return urls, procs.InParallel(n, func(i int) error { return reachFanOut(ctx, urls[i], client.Timeout(StartTimeout)) })
}

// StoreName is a store's account on the hub, and its subject prefix.
func StoreName(i int) string { return fmt.Sprintf("store%d", i+1) }

// StartHub starts a stock nats-server whose clients import the requests of every store.
func StartHub(hub *procs.Group, dir string, stores []*Kvorum) (url string, err error) {
	ports, err := procs.FreePorts(1)
	if err != nil {
		return "", err
	}
	var remotes, accounts, imports strings.Builder
	for i, k := range stores {
		name := StoreName(i)
		fmt.Fprintf(&remotes, "{ urls: [\"nats://%s\"], account: %s }\n", k.leafPorts[0], name)
		fmt.Fprintf(&accounts, "%s: { exports: [{ service: \"kv.>\" }] }\n", name)
		fmt.Fprintf(&imports, "{ service: { account: %s, subject: \"kv.>\" }, to: \"%[1]s.kv.>\" }\n", name)
	}
	config := filepath.Join(dir, "hub.conf")
	text := fmt.Sprintf("listen: %s\nleafnodes { remotes: [\n%s] }\nno_auth_user: app\naccounts {\n%sapp: { users: [{ user: app }], imports: [\n%s] }\n}\n",
		ports[0], &remotes, &accounts, &imports)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return "", err
	}
	hub.Add(dir, "hub", filepath.Join(stores[0].Bin, "nats-server"), "-c", config).Stateless = true
	return "nats://" + ports[0], hub.Start()
}
