//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	leafPort        = "7422"
	hubServersCount = 3
	hubProgram      = "github.com/nats-io/nats-server/v2"
	// The hub's accounts: that of the link, and one that imports the store. Each has a user of
	// the same name.
	linkAccount = "KVORUM"
	appAccount  = "APP"
)

// hub is a cluster of stock NATS servers on the clients' machine, with a leaf link from each to a
// node. With --hub, all clients connect to it. Only the torture's own observer does not.
type hub struct {
	servers   []member
	addresses []string // for clients
}

// provideHub puts nats-server into the run's folder. It is built unless --bin has it.
func provideHub(ctx context.Context, dir string, o options) error {
	path := filepath.Join(dir, "nats-server")
	if given, err := filepath.Abs(filepath.Join(o.bin, "nats-server")); o.bin != "" && err == nil {
		if _, err := os.Stat(given); err == nil {
			return os.Symlink(given, path)
		}
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", path, hubProgram)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	return runCommand(cmd)
}

// addHub configures the hub's servers with the output of kvorum nats-config, without starting them.
func (c *cluster) addHub() error {
	shared, err := c.hubConfig()
	if err != nil {
		return err
	}
	addresses := make([]string, 2*hubServersCount)
	for i := range addresses {
		if addresses[i], err = c.freeAddress(); err != nil {
			return err
		}
	}
	h, routes := &hub{addresses: addresses[:hubServersCount]}, addresses[hubServersCount:]
	for i, address := range h.addresses {
		name := fmt.Sprintf("hub-%d", i+1)
		own := fmt.Sprintf("server_name: %q\nlisten: %q\njetstream { store_dir: %q }\ncluster { name: hub, listen: %q, routes: [\"nats://%s\"] }\n",
			name, address, filepath.Join(c.dir, name), routes[i], strings.Join(routes, `", "nats://`))
		path := filepath.Join(c.dir, name+".conf")
		if err := os.WriteFile(path, []byte(own+shared), 0o600); err != nil {
			return err
		}
		p := c.process(name, "", nil, []string{"-c", path})
		p.Path = filepath.Join(c.dir, "nats-server")
		h.servers = append(h.servers, p)
	}
	c.hub = h
	return nil
}

// hubConfig returns the output of kvorum nats-config, with a user in each account.
func (c *cluster) hubConfig() (string, error) {
	args := append([]string{"nats-config", "--keep-jetstream", "--link-timeout", "3s", "--max-payload-bytes", "8MiB",
		"--link-account", linkAccount, "--account", appAccount, "--nats-kv-domain", keyValueDomain}, of(c.places, func(p *place) string { return p.leaf })...)
	var warnings strings.Builder
	cmd := exec.Command(filepath.Join(c.bin, "kvorum"), args...)
	cmd.Stderr = &warnings
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("kvorum nats-config: %w\n%s", err, &warnings)
	}
	text := string(out)
	for _, account := range []string{linkAccount, appAccount} {
		start := fmt.Sprintf("  %q: {\n", account)
		text = strings.Replace(text, start, fmt.Sprintf("%s    jetstream: enabled\n    users: [{ user: %s, password: %[2]s }]\n", start, account), 1)
	}
	return text, nil
}

// urls is where the i-th client connects: half of them start with one server only, and every
// third is in the link's account.
func (h *hub) urls(i int) string {
	account, addresses := appAccount, h.addresses
	if i%3 == 0 {
		account = linkAccount
	}
	if i%2 == 0 {
		addresses = addresses[i/2%len(addresses):][:1]
	}
	return hubURLs(account, addresses)
}

func hubURLs(account string, addresses []string) string {
	scheme := "nats://" + account + ":" + account + "@"
	return scheme + strings.Join(addresses, ","+scheme)
}

// linked fails unless the store answers through every server.
func (h *hub) linked() error {
	for i, p := range h.servers {
		nc, err := nats.Connect(hubURLs(appAccount, h.addresses[i:i+1]), nats.NoReconnect())
		if err == nil {
			_, err = nc.Request(api.SubjectStatus, nil, time.Second)
			nc.Close()
		}
		if err != nil {
			return fmt.Errorf("%s does not reach the store: %w", p.Name(), err)
		}
	}
	return nil
}
