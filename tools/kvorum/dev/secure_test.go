package dev

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/system/freeport"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Every process of a secure cluster gets files with which it can do its part, at each
// start and when nodes are added; the CA and the password stay. Later devs need no flag.
func TestSecure(t *testing.T) {
	var ports freeport.Set
	defer ports.Close()
	dir, unusedPort := t.TempDir(), must.In(t).Get(ports.Choose())
	if l := open(t, options{dataDir: dir, nodes: 1, fanouts: 1, etcdPort: unusedPort, clientHost: "127.0.0.1"}); l.tlsFlags("node-1") != nil || strings.Contains(l.announce(), "tls:") {
		t.Error("TLS without --secure")
	}
	var ca, password string
	for i, opts := range []options{{secure: true}, {}, {nodes: 3}} {
		opts.dataDir, opts.fanouts, opts.etcdPort, opts.clientHost = dir, 1, unusedPort, "0.0.0.0"
		l := open(t, opts)
		if i == 1 {
			must.OK(t, l.change(opts, 2))
		}
		children := slices.Concat(l.nodeChildren("kvorum-node", "info"), l.fanoutChildren("kvorum-watch", "info"), l.gatewayChildren("kvorum-etcd", "info"))
		if len(children) != i+3 {
			t.Errorf("%d processes at start %d", len(children), i)
		}
		for _, ch := range children {
			flag := func(name string) string { return ch.argv[slices.Index(ch.argv, name)+1] }
			source, err := certs.Files{Cert: flag("--cert-file"), Key: flag("--key-file"), CA: flag("--ca-file")}.Load(slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatalf("%s: %v", ch.name, err)
			}
			if _, err := source.NodeConfig(); (err == nil) != (ch.name != gatewayName) {
				t.Errorf("%s among nodes: %v", ch.name, err)
			}
		}
		now, err := os.ReadFile(l.tls("").CA)
		if err != nil || ca != "" && string(now) != ca {
			t.Error("another CA", err)
		}
		word, err := os.ReadFile(l.password())
		if err != nil || len(word) < 20 || password != "" && string(word) != password {
			t.Errorf("the password %q, before %q, %v", word, password, err)
		}
		ca, password = string(now), string(word)
		if info, err := os.Stat(l.password()); err != nil || info.Mode() != 0o600 {
			t.Error(info.Mode(), err)
		}
		for _, part := range []string{"export NATS_URL=tls://127.0.0.1:", "https://" + freeport.Address(unusedPort), "kvorum --ca-file " + l.tls("").CA} {
			if !strings.Contains(l.announce(), part) || strings.Contains(l.announce(), strings.TrimSpace(password)) {
				t.Errorf("%q is not in, or the password is: %s", part, l.announce())
			}
		}
	}
}
