package containers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

const prefix = "/containers/"

// TestStack runs the repository's compose files in containers.
func TestStack(t *testing.T) {
	if os.Getenv("KVORUM_TEST_CONTAINERS") == "" {
		t.Skip("needs a Docker engine: set KVORUM_TEST_CONTAINERS=1, as make test-system does where one answers")
	}
	built := prepareImage(t)
	t.Run("secure", func(t *testing.T) {
		s, _ := built.stack(t, "secure", plainFile, secureFile)
		testSecure(t, s)
	})
	t.Run("faults", func(t *testing.T) {
		s, d := built.stack(t, "faults", plainFile)
		testFaults(t, s, d)
	})
	t.Run("lifecycle", func(t *testing.T) {
		s, d := built.stack(t, "lifecycle", plainFile)
		testLifecycle(t, s, d)
	})
}

// TestProcesses runs the same files as plain processes, with all checks of TestStack that need no container.
func TestProcesses(t *testing.T) {
	t.Run("secure", func(t *testing.T) { testSecure(t, processStack(t, plainFile, secureFile)) })
	t.Run("seed", testSeed)
	t.Run("manual", func(t *testing.T) {
		s := processStack(t, plainFile)
		s.up()
		s.checkStart()
		s.runREADME()
		c := s.connect()
		must.OK(t, must.Err(c.Put(t.Context(), prefix+"kept", nil)))
		s.checkEtcdAndRestore(c, keysOf(t, t.Context(), c))
		s.checkSecretAndLostMajority(prefix + "kept")
		s.connectOwnService()
	})
}

// testFaults writes while the leader's container is killed, another leader is cut off,
// and nodes come and go, and then demands that every acknowledged write is there, that a
// watch saw each change once, and that the three nodes hold the same state. All of it comes
// back from a backup.
func testFaults(t *testing.T, s *stack, d *docker) {
	s.up()
	s.checkStart()
	s.runREADME()

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	c := s.connect()
	seen := startWatch(t, c)
	load := startLoad(ctx, c)
	s.waitWrites(load)

	held := holdLock(t, ctx, c)
	abandonKey(t, ctx, c)

	killed := s.leader(c)
	s.kill(killed)
	t.Log("killed the leader's container:", killed)
	s.waitWrites(load)
	d.on(killed, "start")
	s.waitHealthy(killed)

	lone := s.leader(c)
	d.cut(lone)
	t.Log("cut the leader off its network:", lone)
	s.waitWrites(load)
	d.heal(lone)
	s.waitHealthy(nodes...)
	s.waitWrites(load)

	d.grow(s, c, 2)
	s.waitWrites(load)
	d.grow(s, c, 0)
	d.renew(s, c, "node-3")
	s.waitWrites(load)

	held.verify(t, ctx, c)
	s.eventually("the key of a lease that nobody renews is gone", func() error {
		if _, err := c.Get(ctx, abandoned); !errors.Is(err, client.ErrNotFound) {
			return fmt.Errorf("it is still there, or: %v", err)
		}
		return nil
	})

	acknowledged := load.stop(t)
	t.Log("acknowledged writes:", len(acknowledged))
	found := keysOf(t, ctx, c)
	for _, key := range acknowledged {
		if !found[key] {
			t.Errorf("%s was acknowledged and is missing", key)
		}
	}
	s.eventually("the watch has seen every key", func() error { return seen.has(found) })
	s.checkEtcdAndRestore(c, found)
}

// checkEtcdAndRestore requires the test's keys from etcd's API, and again after a backup and a restore.
func (s *stack) checkEtcdAndRestore(c *client.Client, found map[string]bool) {
	t, ctx := s.t, s.t.Context()
	s.waitHealthy("etcd")
	etcd := gateway{url: "http://" + s.etcd, client: http.DefaultClient}
	s.countEverywhere(t, etcd, len(found))
	s.eventually("the nodes agree", func() error { return agree(ctx, c) })

	etcd.snapshot(t)
	s.restore()
	s.waitHealthy(nodes...)
	s.eventually("the nodes agree", func() error { return agree(ctx, c) })
	if restored := keysOf(t, ctx, c); !maps.Equal(restored, found) {
		t.Errorf("%d keys are there after a restore, want the %d from before", len(restored), len(found))
	}
}

// keysOf are the keys that the test has written.
func keysOf(t *testing.T, ctx context.Context, c *client.Client) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for kv, err := range c.List(ctx, client.Prefix(prefix)) {
		if err != nil {
			t.Fatal(err)
		}
		found[kv.Key] = true
	}
	return found
}

// firstTry is what a server logs that was started before another one.
const firstTry = "(attempt 1)"

// checkStart demands what whoever looks at the stack for the first time needs: logs
// that show no failures and end with "ready", and the command line on the PATH.
func (s *stack) checkStart() {
	s.t.Helper()
	s.waitHealthy(nodes...)
	s.eventually("every process is ready", func() error {
		for _, service := range append([]string{"etcd", "watch-1", "watch-2"}, nodes...) {
			log := s.run("logs", "--no-color", service)
			if strings.Contains(log, firstTry) {
				s.t.Fatalf("the log of %s begins with failures:\n%s", service, log)
			}
			if !strings.Contains(log, "ready") {
				return fmt.Errorf("%s does not say so", service)
			}
		}
		return nil
	})
	for _, program := range []string{"kvorum", "/kvorum"} { // as people type it, and as scripts do
		if out := s.run("exec", "-T", nodes[0], program, "version"); !strings.Contains(out, svc.ProgramVersion()) {
			s.t.Errorf("%s version: %q, want %s", program, out, svc.ProgramVersion())
		}
	}
}

// abandoned is a key whose lease is never renewed.
const abandoned = "/abandoned"

func abandonKey(t *testing.T, ctx context.Context, c *client.Client) {
	t.Helper()
	lease, err := c.GrantLease(ctx, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, abandoned, nil, client.WithLease(lease.ID)); err != nil {
		t.Fatal(err)
	}
}

// heldLock is a lock that its holder keeps renewing, whatever happens to leaders.
type heldLock struct {
	session *client.Session
	fence   int64
}

func holdLock(t *testing.T, ctx context.Context, c *client.Client) heldLock {
	t.Helper()
	session, err := c.NewSession(ctx, client.SessionTTL(30*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	fence, err := client.NewMutex(session, "/held").Lock(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return heldLock{session, fence}
}

// verify demands that the lock was never lost: what is fenced with it is written.
func (h heldLock) verify(t *testing.T, ctx context.Context, c *client.Client) {
	t.Helper()
	if err := h.session.Err(); err != nil {
		t.Errorf("a session that was renewed all the time was lost: %v", err)
	}
	res, err := c.Txn().If(client.LockHeld("/held", h.fence)).Then(client.Put("/fenced", nil)).Commit(ctx)
	if err != nil || !res.Succeeded {
		t.Errorf("the lock was lost: %v %v", res, err)
	}
	if err := h.session.Close(ctx); err != nil {
		t.Error(err)
	}
}

// leader is the node that leads now.
func (s *stack) leader(c *client.Client) (name string) {
	s.t.Helper()
	s.eventually("a node knows the leader", func() error {
		status, err := c.Status(context.Background())
		if name = status.GetLeader(); err == nil && name == "" {
			err = fmt.Errorf("%s knows none", status.GetNode())
		}
		return err
	})
	return name
}

// agree tells whether all nodes have applied the same entries to the same effect.
func agree(ctx context.Context, c *client.Client) error {
	all, err := c.StatusAll(ctx)
	if err != nil {
		return err
	}
	if len(all) != 3 {
		return fmt.Errorf("%d members", len(all))
	}
	for _, n := range all {
		if n.Err != nil {
			return n.Err
		}
		a, b := all[0].Status, n.Status
		if a.GetAppliedIndex() != b.GetAppliedIndex() || a.GetDigest() != b.GetDigest() {
			return fmt.Errorf("%s: index %d, digest %s; %s: index %d, digest %s", a.GetNode(), a.GetAppliedIndex(),
				a.GetDigest(), b.GetNode(), b.GetAppliedIndex(), b.GetDigest())
		}
	}
	return nil
}
