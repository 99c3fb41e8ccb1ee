package etcd

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// Nodes that speak etcd's API tell clients of each other. Clients lose nothing when one node
// after the other stops in order, the leader included.
func TestNodesSpeak(t *testing.T) {
	c := harness.Start(t, harness.Options{Gateways: 3, Inside: true, OwnUsers: true})
	ctx := waittest.Context(t)
	client, err := clientv3.New(clientv3.Config{Endpoints: c.Etcd[:1], Logger: zap.NewNop()})
	must.OK(t, err)
	defer client.Close()
	want := []string{"http://" + c.Etcd[0], "http://" + c.Etcd[1], "http://" + c.Etcd[2]}
	slices.Sort(want)
	c.Until("endpoints "+fmt.Sprint(want), func(ctx context.Context) bool { // at first they may not know of each other
		found, err := []string(nil), client.Sync(ctx)
		if err == nil {
			found = slices.Sorted(slices.Values(client.Endpoints()))
		}
		return slices.Equal(found, want)
	})
	var done atomic.Int64
	stop := make(chan struct{})
	var wait sync.WaitGroup
	for i := range 8 {
		wait.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				key, value := fmt.Sprint("key-", i), fmt.Sprint(n)
				if _, err := client.Put(ctx, key, value); err != nil {
					t.Errorf("put: %v", err)
					return
				}
				if r, err := client.Get(ctx, key); err != nil || len(r.Kvs) != 1 || string(r.Kvs[0].Value) != value {
					t.Errorf("get %s: %v %v, want %s", key, r, err, value)
					return
				}
				done.Add(1)
			}
		})
	}
	for range c.Nodes {
		p := c.Nodes[c.Leader()]
		p.Terminate()
		before := done.Load()
		c.Until("requests through the others", func(context.Context) bool { return done.Load() > before+100 || t.Failed() })
		p.Start()
		c.Until("all nodes", func(ctx context.Context) bool {
			s, err := client.Status(ctx, c.Etcd[slices.Index(c.Nodes, p)])
			return err == nil && len(s.Errors) == 0
		})
	}
	close(stop)
	wait.Wait()
}

// Enabling authentication closes the connection that a follower's gateway has to the leader. The call
// returns after that, or the next write could be cut off with an unknown outcome.
func TestAuthEnableAtFollower(t *testing.T) {
	c := harness.Start(t, harness.Options{Gateways: 3, Inside: true, OwnUsers: true})
	ctx, leader := t.Context(), c.Leader()
	conn, err := dial(c.Etcd[(leader+1)%3])
	must.OK(t, err)
	defer conn.Close()
	auth := pb.NewAuthClient(conn)
	hash := try(bcrypt.GenerateFromPassword([]byte("r"), bcrypt.MinCost)).must(t)
	try(auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", HashedPassword: base64.StdEncoding.EncodeToString(hash)}, grpc.WaitForReady(true))).must(t)
	try(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})).must(t)
	try(auth.AuthEnable(ctx, &pb.AuthEnableRequest{})).must(t)
	token := try(auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: "r"})).must(t).Token
	try(pb.NewKVClient(conn).Put(metadata.AppendToOutgoingContext(ctx, "token", token), &pb.PutRequest{Key: []byte("k")})).must(t)
	for line := range strings.Lines(c.Nodes[leader].Log()) {
		if strings.Contains(line, "operation=put") && strings.Contains(line, "about to close") {
			t.Fatalf("the write used the anonymous connection: %s", line)
		}
	}
}

// etcdctl shows each node as itself, and saves what the last node has after the others are lost.
func TestEtcdctlAtNodes(t *testing.T) {
	c := harness.Start(t, harness.Options{Gateways: 3, Inside: true, OwnUsers: true})
	ctx := waittest.Context(t)
	etcdctl := func(ctx context.Context, args ...string) ([]byte, error) {
		return exec.CommandContext(ctx, etcdctlPath, append([]string{"--endpoints", c.Etcd[0]}, args...)...).Output()
	}
	c.Until("three members, of which one leads", func(ctx context.Context) bool {
		var endpoints []struct{ Status *pb.StatusResponse }
		out, err := etcdctl(ctx, "endpoint", "status", "--cluster", "-w", "json")
		if err != nil || json.Unmarshal(out, &endpoints) != nil {
			return false
		}
		ids, leaders := map[uint64]bool{}, 0
		for _, e := range endpoints {
			id := e.Status.Header.MemberId
			ids[id] = true
			if id == e.Status.Leader {
				leaders++
			}
		}
		return len(ids) == 3 && leaders == 1
	})
	c.Until("the first node has applied a put", func(ctx context.Context) bool {
		_, err := etcdctl(ctx, "put", "key", "survives")
		out, _ := etcdctl(ctx, "get", "key", "--consistency", "s")
		return err == nil && bytes.Contains(out, []byte("survives"))
	})
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	c.Until("the first node has no leader", func(ctx context.Context) bool {
		out, _ := etcdctl(ctx, "endpoint", "status")
		return bytes.Contains(out, []byte("no leader"))
	})
	file := filepath.Join(t.TempDir(), "db")
	if _, err := etcdctl(ctx, "snapshot", "save", file); err != nil {
		t.Fatalf("snapshot save: %v\n%s", err, c.Nodes[0].Log())
	}
	saved := &kvpb.BackupPage{}
	must.OK(t, etcddb.Read(file, t.TempDir(), func(p *kvpb.BackupPage) error { proto.Merge(saved, p); return nil }, nil))
	if !slices.ContainsFunc(saved.Kvs, func(kv *kvpb.KeyValue) bool { return string(kv.Value) == "survives" }) {
		t.Errorf("the snapshot has %v", saved.Kvs)
	}
}

// A port that is taken ends the start before the node has begun anything.
func TestPortIsTaken(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	p := c.Nodes[0]
	p.Signal(syscall.SIGTERM)
	p.Wait()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer l.Close()
	p.With("--etcd-listen", l.Addr().String())
	p.Start()
	if code := p.Wait(); code == 0 || !strings.Contains(p.Log(), "--etcd-listen: listen tcp "+l.Addr().String()) {
		t.Errorf("it ends with %d: %s", code, p.Log())
	}
}
