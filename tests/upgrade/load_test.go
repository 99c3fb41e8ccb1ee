package upgrade

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	writers = 1000
	// burstWrites fill a node's write buffer, so that even a killed node has rows above its checkpoint.
	burstWrites = 4000
	// 32 such keys fill a change record exactly, which is where the releases differ.
	loadKey = "/load/%01011d"
)

var signals = []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}

// A node that is stopped or killed under load keeps its whole history, through a rolling upgrade and a rollback.
func TestRollingUnderLoad(t *testing.T) {
	released := harness.PreviousRelease(t)
	for _, signal := range signals {
		t.Run(signal.String(), func(t *testing.T) {
			l := &load{t: t, c: harness.StartFrom(t, released, harness.Options{})}
			for _, programs := range []string{harness.Bin(), released} { // the third node keeps the cluster version low
				l.restart(signal, programs, 0)
				l.restart(signal, programs, 1)
			}
			l.check(0, 1)
			for node := range l.c.Nodes {
				l.restart(signal, harness.Bin(), node)
			}
			l.c.AwaitVersion(len(l.c.Nodes), roster.Version)
			l.check(0, 1, 2)
		})
	}
}

// The data of each release opens whole after all nodes were stopped or killed under load.
func TestFullStopUnderLoad(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, released string) {
		for _, signal := range signals {
			t.Run(signal.String(), func(t *testing.T) {
				l := &load{t: t, c: harness.StartFrom(t, released, harness.Options{})}
				l.restart(signal, harness.Bin(), 0, 1, 2)
				l.c.AwaitVersion(len(l.c.Nodes), roster.Version)
				l.check(0, 1, 2)
			})
		}
	})
}

// 0.3.0 writes its own change records beside those of 0.2.0, and then marks the data as damaged.
func TestOverlappingRecords(t *testing.T) {
	var l *load
	for try := 0; l == nil || l.history(0) == nil; try++ { // a checkpoint just before the stop prevents it
		if try == 10 {
			t.Fatal("the records never overlapped")
		}
		l = &load{t: t, c: harness.StartFrom(t, harness.OldRelease(t, 2), harness.Options{Nodes: 1})}
		l.restart(syscall.SIGTERM, harness.OldRelease(t, 3), 0)
	}
	node := l.c.Nodes[0]
	node.Wait()
	marker := filepath.Join(node.Flag("--data-dir"), "DAMAGED")
	must.OK(t, must.Err(os.Stat(marker)))
	node.From(harness.Bin())
	node.Start()
	l.check(0)
	if _, err := os.Stat(marker); err == nil {
		t.Error("the data is still marked as damaged")
	}
}

// Below cluster version 3, 0.3.0 splits change records at other revisions than today's program. So the upgrade must remove
// its rows above the checkpoint.
func TestReplayOfOtherRows(t *testing.T) {
	c := harness.StartFrom(t, harness.OldRelease(t, 2), harness.Options{})
	c.Nodes[0].Kill()
	c.Nodes[0].From(harness.OldRelease(t, 3))
	c.Nodes[0].Start()
	l := &load{t: t, c: c}
	l.revision(c.ClientOf(0), 0)
	l.restart(syscall.SIGTERM, harness.Bin(), 0, 1, 2)
	l.check(0)
}

// load writes numbered keys, and remembers the revisions of those that were acknowledged.
type load struct {
	t     *testing.T
	c     *harness.Cluster
	next  atomic.Int64
	acked sync.Map // the key by revision
}

// burst ends nodes by a signal while all writers are busy.
func (l *load) burst(signal syscall.Signal, nodes ...int) {
	cl := l.c.Client()
	defer cl.Close()
	ctx, cancel := context.WithCancel(l.t.Context())
	var wg sync.WaitGroup
	var done atomic.Int64
	value := make([]byte, 1000)
	for range writers {
		wg.Go(func() {
			for ctx.Err() == nil && done.Load() < 2*burstWrites {
				key := fmt.Sprintf(loadKey, l.next.Add(1))
				if r, err := cl.Put(ctx, key, value); err == nil {
					l.acked.Store(r.Revision, key)
					done.Add(1)
				}
			}
		})
	}
	defer wg.Wait()
	defer cancel()
	l.c.Until("the writes", func(context.Context) bool { return done.Load() >= burstWrites })
	for _, i := range nodes {
		l.c.Nodes[i].Signal(signal)
	}
	for _, i := range nodes {
		if code := l.c.Nodes[i].Wait(); code != 0 && signal != syscall.SIGKILL {
			l.t.Fatalf("%s ended with exit code %d", l.c.Nodes[i].Name, code)
		}
	}
}

// restart ends nodes during a burst, and starts them with other programs.
func (l *load) restart(signal syscall.Signal, programs string, nodes ...int) {
	l.burst(signal, nodes...)
	for _, i := range nodes {
		l.c.Nodes[i].From(programs)
		l.c.Nodes[i].Start()
	}
	for _, i := range nodes {
		l.revision(l.c.ClientOf(i), i)
	}
}

// revision waits until a node has caught up.
func (l *load) revision(cl *client.Client, node int) (revision int64) {
	l.c.Until("the node to catch up", func(ctx context.Context) bool {
		r, err := cl.Range(ctx, client.Key("/"), client.CountOnly())
		if err != nil {
			return false
		}
		s := l.c.Status(ctx, cl, node)
		revision = r.Revision
		return s.GetReady() && s.GetRevision() >= revision
	})
	return revision
}

func (l *load) lastAcked() (last int64) {
	for revision := range l.acked.Range {
		last = max(last, revision.(int64))
	}
	return last
}

func (l *load) check(nodes ...int) {
	l.t.Helper()
	for _, i := range nodes {
		if err := l.history(i); err != nil {
			l.t.Fatalf("the history of %s: %v", l.c.Nodes[i].Name, err)
		}
		if log := l.c.Nodes[i].Log(); strings.Contains(log, "rebuilding") {
			l.t.Fatalf("%s was rebuilt", l.c.Nodes[i].Name)
		}
	}
}

// history reads all events from one node, and compares them with the acknowledged writes.
func (l *load) history(node int) error {
	cl := l.c.ClientOf(node)
	defer cl.Close()
	last := max(l.revision(cl, node), l.lastAcked())
	ctx, cancel := context.WithTimeout(l.t.Context(), 3*time.Minute)
	defer cancel()
	go func() { // the client would wait for a node that has ended
		wait.Poll(ctx, wait.Tick, func() bool { return !l.c.Nodes[node].Running() })
		cancel()
	}()
	for revision := int64(1); revision < last; {
		var r kvpb.FeedResponse
		if err := cl.Call(ctx, api.SubjectFeed, &kvpb.FeedRequest{After: &kvpb.Position{Revision: revision}}, &r); err != nil {
			return err
		}
		for _, e := range r.Events {
			revision++
			if e.Kv.ModRevision != revision {
				return fmt.Errorf("revision %d follows %d", e.Kv.ModRevision, revision-1)
			}
			if key, ok := l.acked.Load(revision); ok && key != string(e.Kv.Key) {
				return fmt.Errorf("revision %d has another key than was acknowledged", revision)
			}
		}
	}
	return nil
}
