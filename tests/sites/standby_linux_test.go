package sites

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	statusTimeout = 3 * time.Second
	roundTrip     = 80 * time.Millisecond
)

// load is writers that overwrite and delete keys, each once per pause.
type load struct {
	stop func()

	mu    sync.Mutex
	acked []time.Time // when each revision was acknowledged, in that order
	last  int64       // the highest acknowledged revision
}

func startLoad(t *testing.T, c *client.Client, writers int, pause time.Duration) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	l := &load{stop: func() { cancel(); wg.Wait() }}
	t.Cleanup(l.stop)
	for w := range writers {
		wg.Go(func() {
			tick := time.NewTicker(pause)
			defer tick.Stop()
			key := func(n int) string { return fmt.Sprintf("/load/%d/%d", w, n%100) }
			for n := 0; ctx.Err() == nil; n++ {
				<-tick.C
				if resp, err := c.Txn().Then(client.Put(key(n), []byte(rand.Text())), client.Delete(key(n+50))).Commit(ctx); err == nil {
					l.mu.Lock()
					l.acked, l.last = append(l.acked, time.Now()), max(l.last, resp.Revision)
					l.mu.Unlock()
				}
			}
		})
	}
	return l
}

// progress returns the highest acknowledged revision, and how many were acknowledged in the last second.
func (l *load) progress() (last int64, perSecond int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	older, _ := slices.BinarySearchFunc(l.acked, time.Now().Add(-time.Second), time.Time.Compare)
	return l.last, len(l.acked) - older
}

func (l *load) await(t *testing.T, more int64) {
	from, _ := l.progress()
	waittest.Until(t, "more writes", func() bool { last, _ := l.progress(); return last >= from+more })
}

// contents lists all keys as of a revision; 0 is the newest.
func contents(t *testing.T, c *client.Client, revision int64) (all []string) {
	for kv, err := range c.List(waittest.Context(t), client.All(), client.AtRevision(revision)) {
		must.OK(t, err)
		all = append(all, fmt.Sprint(kv.Key, " ", string(kv.Value), " ", kv.CreateRevision, kv.ModRevision, kv.Version))
	}
	return all
}

// The first site is cut off under load, and the standby is restored as docs/operate/standby.md says.
func TestLosingTheFirstSite(t *testing.T) {
	if !isolated(t) {
		return
	}
	s := startSites(t)
	far, old := s.standby, s.connect(s.voters...)
	s.link(network.Link{RoundTrip: roundTrip})
	must.OK(t, far.Start())
	s.awaitReady(far)
	l := startLoad(t, old, 10, 10*time.Millisecond)
	l.await(t, 5000)
	s.link(network.Link{RoundTrip: roundTrip, LossPercent: 100})
	last, perSecond := l.progress()
	l.await(t, 1000) // the voters do without it
	l.stop()

	backup := filepath.Join(s.dir, "far.backup")
	harness.Run(t, "kvorum", "snapshot", "save", "--serializable", backup, "--server", far.url(), "--secret-file", far.SecretFile)
	harness.Run(t, "kvorum", "snapshot", "verify", backup)
	far.Kill()
	must.OK(t, os.RemoveAll(far.DataDir))
	alone := []process.Node{far.Node}
	harness.Run(t, "kvorum-node", append([]string{"restore", backup, "--bump-revision=0"}, far.Identity(alone)...)...)
	far.Process.Args = far.Node.Args(alone, alone)
	must.OK(t, far.Start())
	s.awaitReady(far)

	restored := s.connect(far)
	revision := must.In(t).Get(restored.Status(waittest.Context(t))).Revision
	if got, want := contents(t, restored, 0), contents(t, old, revision); len(got) == 0 || !slices.Equal(got, want) {
		t.Errorf("its %d keys differ from the %d of the old store at revision %d", len(got), len(want), revision)
	}
	lost := last - revision
	t.Logf("it lacks %d revisions, of %d in the last second: %d ms of writes", lost, perSecond, 1000*lost/int64(max(perSecond, 1)))
	if lost >= int64(perSecond) {
		t.Error("it lacks a second of writes or more")
	}
}

// A transfer on a narrow link gives way to a voter that needs a snapshot, and ends before the log fills the disks.
func TestNarrowLink(t *testing.T) {
	if !isolated(t) {
		return
	}
	s := startSites(t, "--log-retain-bytes", "1048576")
	c, ctx := s.connect(s.voters...), waittest.Context(t)
	far, value := s.standby, make([]byte, 256<<10)
	for _, n := range s.voters {
		s.awaitReady(n)
	}
	leader := must.In(t).Get(c.Status(ctx)).Leader
	away := s.voters[slices.IndexFunc(s.voters, func(n *node) bool { return n.Name != leader })]
	away.Kill()
	before := must.In(t).Get(c.StatusOf(ctx, leader)).RaftIndex
	for i := range 64 {
		_, _ = rand.Read(value) // it never fails
		must.OK(t, must.Err(c.Put(ctx, fmt.Sprint("/large/", i), value)))
	}
	waittest.Until(t, "a truncated log", func() bool { return must.In(t).Get(c.StatusOf(ctx, leader)).FirstIndex > before+2 })

	// At this rate, a transfer takes longer than the test waits.
	s.link(network.Link{RoundTrip: roundTrip, BytesPerSecond: network.Mbit / 2})
	must.OK(t, far.Start())
	waittest.Until(t, "a transfer", func() bool { return strings.Contains(far.Log(), "receiving a snapshot") })
	must.OK(t, away.Start())
	s.awaitVoterLog(replica.ErrVoterWaits.Error())
	s.awaitReady(away)

	// These transactions fail, so they add to the log and not to the state.
	stop := waittest.Run(t, func(ctx context.Context) error {
		for wait.Sleep(ctx, 20*time.Millisecond) {
			_, _ = c.Txn().If(client.Version("/absent").Greater(0)).Then(client.Put("/never", value)).Commit(ctx)
		}
		return nil
	})
	s.awaitVoterLog(replica.ErrLogOutgrowing.Error())
	stop()

	s.link(network.Link{RoundTrip: roundTrip})
	far.Kill() // which ends the backoff
	must.OK(t, far.Start())
	s.awaitReady(far)
}
