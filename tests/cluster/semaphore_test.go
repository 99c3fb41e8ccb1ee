package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Commands record their start and end in a file, which gives a count of the holders that does not depend on the store.
func TestSemaphoreBoundsCommands(t *testing.T) {
	t.Parallel()
	const commands, limit = 9, 3
	const script = `trap 'echo "end $0" >>log; exit' TERM; echo "start $0" >>log; until [ -e "release-$0" ]; do sleep 0.05; done; echo "end $0" >>log`
	c, dir := harness.Start(t, harness.Options{Fanouts: 1, OwnUsers: true}), t.TempDir()
	processes := map[string]*harness.Process{}
	for i := range commands {
		cmd := harness.Command(t, "kvorum", "--server", strings.Join(c.URLs, ","), "--timeout", "2m", "lock", "--limit", fmt.Sprint(limit), "--ttl", "2m", "/s", "--", "sh", "-c", script, fmt.Sprint(i))
		cmd.Dir = dir
		processes[fmt.Sprint(i)] = harness.Background(t, cmd)
	}
	replay := func() (running []string, ended int) {
		log, _ := os.ReadFile(filepath.Join(dir, "log")) // it does not exist at first
		for line := range strings.Lines(string(log)) {
			if what, id, _ := strings.Cut(strings.TrimSpace(line), " "); what == "start" {
				running = append(running, id)
			} else {
				running, ended = slices.DeleteFunc(running, func(other string) bool { return other == id }), ended+1
			}
			if len(running) > limit {
				t.Fatalf("too many holders:\n%s", log)
			}
		}
		return running, ended
	}
	for step := range commands {
		var running []string
		waittest.Until(t, "all slots in use", func() bool {
			var ended int
			running, ended = replay()
			return ended == step && len(running) == min(limit, commands-step)
		})
		newest := running[len(running)-1] // so the first holder stays to the end
		if step == 2 {
			c.Nodes[c.Leader()].Kill()
		}
		if step == 1 {
			processes[newest].Kill()
			continue
		}
		must.WriteFile(t, filepath.Join(dir, "release-"+newest), "")
		if code := processes[newest].Wait(); code != 0 {
			t.Fatalf("exit code %d: %s", code, processes[newest].Log())
		}
	}
	replay()
}

func newSlot(t *testing.T, cl *client.Client, name string, limit int) (*client.Semaphore, *client.Session) {
	s := must.In(t).Get(cl.NewSession(bounded(t), client.SessionTTL(5*time.Minute)))
	return client.NewSemaphore(s, name, limit), s
}

func awaitContenders(t *testing.T, cl *client.Client, name string, n int64) {
	t.Helper()
	waittest.Until(t, fmt.Sprint(n, " contenders"), func() bool {
		r, err := cl.Range(t.Context(), client.Prefix(name+"/slots/"), client.CountOnly())
		return err == nil && r.Count == n
	})
}

func lockInBackground(ctx context.Context, m *client.Semaphore) <-chan error {
	done := make(chan error, 1)
	go func() { done <- must.Err(m.Lock(ctx)) }()
	return done
}

// The waiter's deadline is before its regular check of the queue.
func TestSemaphoreWithoutFanoutNoticesFreeSlotBeforeDeadline(t *testing.T) {
	t.Parallel()
	cl := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true}).Client()
	holder, _ := newSlot(t, cl, "/a", 1)
	waiter, _ := newSlot(t, cl, "/a", 1)
	must.In(t).Get(holder.Lock(bounded(t)))
	ctx, cancel := context.WithTimeout(t.Context(), 19*time.Second)
	defer cancel()
	waiting := lockInBackground(ctx, waiter)
	awaitContenders(t, cl, "/a", 2)
	must.OK(t, holder.Unlock(ctx))
	must.OK(t, <-waiting)
}

func TestSemaphore(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
	ctx, cl := bounded(t), c.Client()
	writes := func(m *client.Semaphore) bool {
		return must.In(t).Get(cl.Txn().If(m.Held()).Then(client.Put("/work", nil)).Commit(ctx)).Succeeded
	}

	t.Run("only holders can write", func(t *testing.T) {
		first, _ := newSlot(t, cl, "/a", 2)
		second, session := newSlot(t, cl, "/a", 2)
		third, _ := newSlot(t, cl, "/a", 2)
		must.In(t).Get(first.Lock(ctx))
		must.In(t).Get(second.Lock(ctx))
		waiting := lockInBackground(ctx, third)
		awaitContenders(t, cl, "/a", 3)
		if !writes(first) || !writes(second) || writes(third) {
			t.Error("a holder cannot write, or the waiter can")
		}
		must.In(t).Get(cl.RevokeLease(ctx, session.Lease()))
		must.OK(t, <-waiting)
		<-second.Done()
		if !writes(first) || writes(second) || !writes(third) {
			t.Error("a holder cannot write, or the former one can")
		}
	})

	t.Run("concurrent tries take exactly the free slots", func(t *testing.T) {
		var held atomic.Int64
		var all sync.WaitGroup
		for range 12 {
			m, _ := newSlot(t, cl, "/b", 5)
			all.Go(func() {
				if _, ok, err := m.TryLock(ctx); err != nil {
					t.Error(err)
				} else if ok {
					held.Add(1)
				}
			})
		}
		if all.Wait(); held.Load() != 5 {
			t.Fatalf("%d of 5 slots were taken", held.Load())
		}
		awaitContenders(t, cl, "/b", 5)
	})

	t.Run("a waiter notices that its key was deleted", func(t *testing.T) {
		holder, _ := newSlot(t, cl, "/c", 1)
		waiter, _ := newSlot(t, cl, "/c", 1)
		must.In(t).Get(holder.Lock(ctx))
		waiting := lockInBackground(ctx, waiter)
		awaitContenders(t, cl, "/c", 2)
		must.In(t).Get(cl.DeleteRange(ctx, client.Prefix("/c/")))
		if err := <-waiting; !errors.Is(err, client.ErrNotHeld) {
			t.Error(err)
		}
	})

	t.Run("a canceled wait leaves although its reply was lost", func(t *testing.T) {
		var dropping atomic.Bool
		r := relay.StartFiltered(t, strings.TrimPrefix(c.URLs[0], "nats://"), relay.Link{}, relay.Filter{Pass: func(_ *relay.Conn, d relay.Direction, _ []byte) bool {
			return d == relay.Up || !dropping.Load()
		}})
		deaf := must.In(t).Get(client.Connect(ctx, r.Address))
		defer deaf.Close()
		m, _ := newSlot(t, deaf, "/d", 1)
		dropping.Store(true)
		canceled, cancel := context.WithCancel(client.WithNote(ctx, "the repeated request lacks this note"))
		waiting := lockInBackground(canceled, m)
		awaitContenders(t, cl, "/d", 1)
		cancel()
		if err := <-waiting; err == nil { // it has failed over to the node's own address
			must.OK(t, m.Unlock(ctx))
		}
		dropping.Store(false)
		awaitContenders(t, cl, "/d", 0)
	})

	t.Run("a restore ends holds and waits", func(t *testing.T) {
		holder, held := newSlot(t, cl, "/e", 1)
		waiter, waited := newSlot(t, cl, "/e", 1)
		must.In(t).Get(holder.Lock(ctx))
		waiting := lockInBackground(ctx, waiter)
		awaitContenders(t, cl, "/e", 2)
		backup := filepath.Join(t.TempDir(), "backup")
		harness.Run(t, "kvorum", "--server", c.URLs[0], "snapshot", "save", backup)
		c.Nodes[0].Kill()
		c.Nodes[0].Restore(backup)
		c.Nodes[0].Start()
		select {
		case <-holder.Done():
		case <-ctx.Done():
		}
		for _, err := range []error{holder.Err(), <-waiting} {
			if !errors.Is(err, client.ErrLeaseNotFound) || !strings.Contains(err.Error(), "restored") {
				t.Error(err)
			}
		}
		must.OK(t, errors.Join(held.Close(ctx), waited.Close(ctx)))
		awaitContenders(t, cl, "/e", 0)
	})
}
