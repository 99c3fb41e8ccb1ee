// Package hubtest starts a hub for tests: a cluster of stock nats-servers with JetStream, configured
// with the output of kvorum nats-config. The test's package must use harness.Main.
package hubtest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/conf"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/tests/harness"
)

// App is the account that imports every store. Other imports none.
const (
	App   = "APP"
	Other = "OTHER"
)

// Link is the account that has the link to the i-th store, under the store's own subjects.
func Link(i int) string { return "KVORUM" + strconv.Itoa(i+1) }

// Store is a cluster that the hub connects to.
type Store struct {
	Cluster *harness.Cluster // started with Doors
	Prefix  string           // of its subjects in App
	Login   string           // USER:PASSWORD of the link; empty: that of Cluster.URLs
	Flags   []string         // further flags of kvorum nats-config; JetStream is disabled unless they keep it
}

// Options describe a hub.
type Options struct {
	Stores   []Store
	Servers  int    // 0: three
	Operator bool   // accounts are JWTs, and users have .creds files
	Config   string // merged into every server's configuration last
	Program  string // the path of nats-server; empty: the version of go.mod
}

// Hub is a running hub. Each account has one user, and JetStream unless kvorum nats-config disables it.
type Hub struct {
	Servers   []*harness.Process
	Addresses []string // host:port for clients, in the order of Servers

	t        testing.TB
	stores   []Store
	operator *operator // nil in account mode
}

// Start starts a hub, and waits until App reaches every store through every server.
func Start(t testing.TB, o Options) *Hub {
	t.Helper()
	n, dir := cmp.Or(o.Servers, 3), t.TempDir()
	ports := harness.FreePorts(t, 2*n)
	h := &Hub{Addresses: ports[:n], t: t, stores: o.Stores}
	shared := h.sharedConfig(o, dir)
	program := o.Program
	if program == "" {
		program = harness.NATSServer(t)
	}
	for i, address := range h.Addresses {
		name := fmt.Sprintf("hub-%d", i+1)
		config := map[string]any{"server_name": name, "listen": address, "jetstream": map[string]any{"store_dir": filepath.Join(dir, name)}}
		if n > 1 {
			routes := strings.Split("nats://"+strings.Join(ports[n:], " nats://"), " ")
			config["cluster"] = map[string]any{"name": "hub", "listen": ports[n+i], "routes": routes}
		}
		merge(config, shared)
		path := filepath.Join(dir, name+".conf")
		h.write(path, config)
		h.Servers = append(h.Servers, harness.NewProcess(t, name, program, "-c", path))
		h.Servers[i].Start()
	}
	h.Await()
	return h
}

func (h *Hub) write(path string, config map[string]any) {
	var text bytes.Buffer
	enc := json.NewEncoder(&text) // JSON is a configuration too
	enc.SetEscapeHTML(false)
	enc.SetIndent("", " ")
	must.OK(h.t, enc.Encode(config))
	must.OK(h.t, os.WriteFile(path, text.Bytes(), 0o600))
}

// Restart merges settings into the configuration of one server, and restarts it.
func (h *Hub) Restart(server int, settings string) {
	p := h.Servers[server]
	path := p.Flag("-c")
	config := h.parse(string(must.ReadFile(h.t, path)))
	merge(config, h.parse(settings))
	h.write(path, config)
	p.Stop(os.Interrupt)
	p.Start()
}

// sharedConfig returns the hub's own accounts, merged with what kvorum nats-config prints.
func (h *Hub) sharedConfig(o Options, dir string) map[string]any {
	accounts := []string{App, Other}
	for i := range o.Stores {
		accounts = append(accounts, Link(i))
	}
	config := map[string]any{}
	if o.Operator {
		h.operator = newOperator(h.t, dir, accounts)
	} else {
		for _, a := range accounts {
			merge(config, h.parse(fmt.Sprintf("accounts { %s: { jetstream: enabled, users: [{ user: %[1]s, password: secret }] } }", a)))
		}
	}
	for i, s := range o.Stores {
		text := h.natsConfig(i, s)
		merge(config, h.parse(text))
		if o.Operator {
			h.operator.runCommands(text)
		}
	}
	if o.Operator {
		merge(config, h.operator.config())
	}
	merge(config, h.parse(o.Config))
	return config
}

func (h *Hub) natsConfig(i int, s Store) string {
	args := []string{"nats-config", "--link-account", Link(i), "--account", App, "--link-timeout", "3s", "--max-payload-bytes", "8MiB"}
	if !slices.Contains(s.Flags, "--keep-jetstream") {
		args = append(args, "--disable-jetstream")
	}
	if s.Prefix != "" {
		args = append(args, "--subject-prefix", s.Prefix)
	}
	if h.operator != nil {
		args = append(args, "--link-account-key", h.operator.accounts[Link(i)].Subject)
	}
	scheme := "nats://"
	if s.Login != "" {
		scheme += s.Login + "@"
	} else if login, _, ok := strings.Cut(s.Cluster.URLs[0], "@"); ok {
		scheme = login + "@"
	}
	for _, address := range s.Cluster.Leafs {
		args = append(args, scheme+address)
	}
	return harness.Run(h.t, "kvorum", append(args, s.Flags...)...)
}

func (h *Hub) parse(text string) map[string]any {
	config, err := conf.Parse(text)
	if err != nil {
		h.t.Fatalf("%v in\n%s", err, text)
	}
	return config
}

// merge adds a configuration to another as an operator would: blocks and lists are joined.
func merge(into, from map[string]any) {
	for key, value := range from {
		switch old := into[key].(type) {
		case map[string]any:
			merge(old, value.(map[string]any))
		case []any:
			into[key] = append(old, value.([]any)...)
		default:
			into[key] = value
		}
	}
}

// Await waits until App reaches every store through every server that runs.
func (h *Hub) Await() {
	h.t.Helper()
	for _, s := range h.stores {
		subject := strings.TrimPrefix(s.Prefix+".kv.auth.status", ".")
		for i, p := range h.Servers {
			s.Cluster.Until(p.Name+" to reach the store", func(context.Context) bool {
				if !p.Running() {
					if strings.Contains(p.Log(), "Server is ready") {
						return true // the test has ended it
					}
					h.t.Fatalf("%s does not start", p.Name)
				}
				nc, err := nats.Connect(h.Addresses[i], h.Login(App))
				if err != nil {
					return false
				}
				defer nc.Close()
				_, err = nc.Request(subject, nil, time.Second)
				return err == nil
			})
		}
	}
}

// URL returns the URLs of the given servers, or of all, separated by commas. In account mode they
// include the login of the account's user; in operator mode, use Creds or Login with them.
func (h *Hub) URL(account string, servers ...int) string {
	addresses := h.Addresses
	if len(servers) > 0 {
		addresses = nil
		for _, i := range servers {
			addresses = append(addresses, h.Addresses[i])
		}
	}
	scheme := "nats://"
	if h.operator == nil {
		scheme += account + ":secret@"
	}
	return scheme + strings.Join(addresses, ","+scheme)
}

// Creds returns the path of the .creds file of the account's user. It is for operator mode.
func (h *Hub) Creds(account string) string { return h.operator.credsPath(account) }

// Login returns the credentials of the account's user.
func (h *Hub) Login(account string) nats.Option {
	if h.operator != nil {
		return nats.UserCredentials(h.Creds(account))
	}
	return nats.UserInfo(account, "secret")
}

// Conn connects to one server as the account's user, until the test ends.
func (h *Hub) Conn(account string, server int, opts ...nats.Option) *nats.Conn {
	h.t.Helper()
	return connect.NATS(h.t, h.Addresses[server], append(opts, h.Login(account))...)
}
