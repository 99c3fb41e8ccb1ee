package etcd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/internal/backups/etcddb/live"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/testseed"
)

const moves = 3

// An etcd is copied while somebody writes to it. What is made of the copy is the same to
// every client.
func TestMove(t *testing.T) {
	from := startOne(t, "from", "")
	addUsers(t, from.client)
	seeds := testseed.New(t)
	for range moves {
		s := *seed
		if s == 0 {
			s = 1 + seeds.Uint64N(1e9)
		}
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("again: go test ./tests/etcd -run TestMove -seed %d", s)
				}
			})
			w := &writer{t, from.client, rand.New(rand.NewPCG(s, 0))}
			file := filepath.Join(t.TempDir(), "snapshot.db")
			follow(t, from, w, file)
			to := startOne(t, "to", file)
			if got, want := contents(t, to.client), contents(t, from.client); got != want {
				t.Errorf("there is\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// Users that change after the snapshot are in the copy.
func TestUsersChangeWhileMoving(t *testing.T) {
	from := startOne(t, "from", "")
	var users *kvpb.BackupAuth
	source, err := live.Connect(t.Context(), live.Config{
		Endpoints: []string{"http://" + from.endpoint}, Timeout: time.Minute,
		Add: func(p *kvpb.BackupPage) error { users = cmp.Or(p.Auth, users); return nil },
	})
	must.OK(t, err)
	defer source.Close()
	must.OK(t, must.Err(source.Snapshot(t.Context(), t.TempDir())))
	addUsers(t, from.client)
	if _, err := source.Follow(t.Context(), time.Millisecond, nil); err != nil || !strings.Contains(users.String(), "alice") {
		t.Errorf("the copy ends with %v, and has the users %v", err, users)
	}
}

// A cluster takes over from an etcd, and another etcd from the cluster. Clients of all three
// see the same, and the passwords are right.
func TestMoveThereAndBack(t *testing.T) {
	from := startOne(t, "from", "")
	addUsers(t, from.client)
	(&writer{t, from.client, rand.New(rand.NewPCG(1, 0))}).write(100)
	dir := t.TempDir()
	saved, back, exported := filepath.Join(dir, "backup"), filepath.Join(dir, "back.db"), filepath.Join(dir, "exported.db")
	want := contents(t, from.client)

	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true})
	node := c.Nodes[0]
	harness.Wipe(node)
	harness.Run(t, "kvorum", "import", "etcd", "--until-idle", "1ms", "http://"+from.endpoint, saved)
	node.Restore(saved, "--bump-revision", "0")
	node.Start()
	ours := &server{name: "kvorum", endpoint: c.Etcd[0]}
	ours.findLeader(t, c.Etcd)
	ours.connect(t)
	if got := contents(t, ours.client); got != want {
		t.Errorf("Kvorum has\n%s\nwant\n%s", got, want)
	}
	save(t, ours.client, back)
	harness.Run(t, "kvorum", "export", "etcd", "--server", c.URLs[0], exported)
	sameFile(t, exported, back)
	to := startOne(t, "to", back)
	if got := contents(t, to.client); got != want {
		t.Errorf("the last etcd has\n%s\nwant\n%s", got, want)
	}
	for _, s := range []*server{ours, to} {
		must.OK(t, must.Err(s.client.AuthEnable(t.Context())))
		if _, err := s.client.Authenticate(t.Context(), "alice", "secret of alice"); err != nil {
			t.Errorf("%s: %v", s.name, err)
		}
	}
}

func sameFile(t *testing.T, a, b string) {
	t.Helper()
	first, err1 := os.ReadFile(a)
	second, err2 := os.ReadFile(b)
	if err := errors.Join(err1, err2); err != nil || !bytes.Equal(first, second) {
		t.Errorf("%s and %s differ: %v", a, b, err)
	}
}

// save is what `etcdctl snapshot save` does.
func save(t *testing.T, c *clientv3.Client, path string) {
	t.Helper()
	f, err := os.Create(path)
	must.OK(t, err)
	defer f.Close()
	r, err := c.Snapshot(t.Context())
	must.OK(t, err)
	defer r.Close()
	must.OK(t, must.Err(io.Copy(f, r)))
}

// follow copies an etcd, to which somebody writes before and after its snapshot, to a file.
func follow(t *testing.T, from *server, w *writer, file string) {
	t.Helper()
	f, err := etcddb.Create(file)
	must.OK(t, err)
	defer f.Abandon()
	source, err := live.Connect(t.Context(), live.Config{
		Endpoints: []string{"http://" + from.endpoint}, Timeout: time.Minute, Add: f.Add,
	})
	must.OK(t, err)
	defer source.Close()
	w.write(30)
	must.OK(t, must.Err(source.Snapshot(t.Context(), t.TempDir())))
	w.write(30)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	must.OK(t, must.Err(source.Follow(stopped, 0, nil)))
	must.OK(t, must.Err(f.Finish()))
}
