package status

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

var slow = flag.Bool("status.slow", false, "also run the tests of the release check")

func TestReleaseCheck(t *testing.T) {
	t.Parallel()
	if !*slow {
		return
	}
	for name, test := range map[string]func(*testing.T){"disk": slowDisk, "link": slowLink, "backup": stoppedBackup} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// slowDisk delays the system call that writes the log.
func slowDisk(t *testing.T) {
	strace, err := exec.LookPath("strace")
	if err != nil {
		t.Skip("needs strace")
	}
	c := harness.Start(t, harness.Options{Fanouts: 1})
	c.Nodes[2].Kill()
	args := []string{"-D", "-f", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=pwrite64", "-e", "inject=pwrite64:delay_enter=200ms", filepath.Join(harness.Bin(), "kvorum-node")}
	harness.NewProcess(t, "node-3", strace, append(args, c.Nodes[2].Args()...)...).Start()
	cl := c.ClientOf(0)
	go func() {
		for range wait.Every(t.Context(), 100*time.Millisecond) {
			_, _ = cl.Put(t.Context(), "/load", nil) // only the disks' times matter
		}
	}()
	await(t, `Degraded: the disk of node-3 is slow \(\d{3} ms per sync\)\.\n`, via(c))
	await(t, `(?s:.*)\nNODE +SYNC +TO node-1(?s:.*)\nnode-3 +\d{3} ms +[\d.]+ ms +[\d.]+ ms +-\n`, via(c), "--wide")
}

// slowLink puts a relay before each peer port.
func slowLink(t *testing.T) {
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	must.WriteFile(t, secret, "a-secret-of-this-test-alone")
	var nodes []process.Node
	for i := range 3 {
		name, ports := fmt.Sprint("node-", i+1), harness.FreePorts(t, 3)
		// NATS servers tell each other of a new server's port, with the IP address from which it has connected.
		// That is the relay's, 127.0.0.1. If the port were open there, they could bypass the relay.
		peerListen := strings.Replace(ports[0], "127.0.0.1", "127.0.0.2", 1)
		nodes = append(nodes, process.Node{Name: name, DataDir: filepath.Join(dir, name), SecretFile: secret, PeerListen: peerListen, RouteListen: ports[1], Listen: ports[2]})
	}
	advertised := slices.Clone(nodes)
	var relays []*relay.Relay
	for i, n := range nodes {
		relays = append(relays, relay.Start(t, n.PeerListen, relay.Link{}))
		advertised[i].PeerListen = relays[i].Address
	}
	for _, n := range nodes {
		harness.NewProcess(t, n.Name, filepath.Join(harness.Bin(), "kvorum-node"), n.Args(advertised, nodes)...).Start()
	}
	harness.NewProcess(t, "watch", filepath.Join(harness.Bin(), "kvorum-watch"), process.FanoutArgs("watch", nodes)...).Start()
	server := "--server=" + nodes[0].Listen
	await(t, healthy, server)
	for _, r := range relays {
		r.SetLink(relay.Link{RoundTrip: 200 * time.Millisecond})
	}
	await(t, `Degraded: links are slow \(round trips of \d{3} ms between node-1 and node-2, `, server)
	for _, r := range relays {
		r.SetLink(relay.Link{})
	}
	await(t, healthy, server)
}

func stoppedBackup(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1})
	dir := filepath.Join(t.TempDir(), "backup")
	writer := harness.Background(t, harness.Command(t, "kvorum", via(c), "snapshot", "save", "--follow", dir))
	cl := c.Client()
	c.Until("the backup to follow", func(ctx context.Context) bool {
		st := new(kvpb.StatusResponse)
		return cl.Call(ctx, api.SubjectStatus, &kvpb.StatusRequest{Diagnostics: true}, st) == nil && st.GetDiagnostics().GetContinuousBackupAgeMillis() > 0
	})
	await(t, healthy, via(c))
	writer.Stop(syscall.SIGKILL)
	await(t, `Warning: the continuous backup has read no changes for `, via(c))
	harness.Run(t, "kvorum", via(c), "snapshot", "save", dir+".backup")
	await(t, healthy, via(c))
}
