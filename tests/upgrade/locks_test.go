package upgrade

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A lock's waiter keeps its place while the cluster gets capability.LockKinds, and semaphores work throughout. Afterwards the
// released command's lock is refused beside a semaphore, but its semaphore is not refused beside a lock.
func TestLocksAcrossTheUpgrade(t *testing.T) {
	released := harness.OldRelease(t, 9)
	c := harness.StartFrom(t, released, harness.Options{Fanouts: 1})
	c.AwaitVersion(len(c.Nodes), uint64(capability.LockKinds)-1)
	ctx, cl := waittest.Context(t), c.Client()
	session := func() *client.Session { return must.In(t).Get(cl.NewSession(ctx, client.SessionTTL(10*time.Minute))) }
	holder, waiter := client.NewMutex(session(), "/lock"), client.NewMutex(session(), "/lock")
	first := must.In(t).Get(holder.Lock(ctx))
	waited := make(chan error, 1)
	go func() { waited <- must.Err(waiter.Lock(ctx)) }()
	waittest.Until(t, "the waiter's key", func() bool { return must.Err(cl.Get(ctx, waiter.Key())) == nil })
	must.In(t).Get(client.NewSemaphore(session(), "/slots", 2).Lock(ctx))

	upgradeMajority(c)
	must.In(t).Get(client.NewMutex(session(), "/mixed").Lock(ctx))
	c.Nodes[2].From(harness.Bin())
	c.Nodes[2].Start()
	c.AwaitVersion(len(c.Nodes), roster.Version)
	c.Nodes[c.Leader()].Kill() // so that the waiter repeats its request

	lock := func(args ...string) (string, error) {
		args = append([]string{"--server", strings.Join(c.URLs, ","), "--timeout", "1m", "lock"}, args...)
		out, err := exec.CommandContext(ctx, filepath.Join(released, "kvorum"), append(args, "--", "true")...).CombinedOutput()
		return string(out), err
	}
	if out, err := lock("/slots"); err == nil || !strings.Contains(out, string(api.KindBadRequest)+`: "/slots" is in use as a semaphore`) {
		t.Errorf("%v: %s", err, out)
	}
	must.In(t).Get(lock("--limit=1", "/mixed"))
	must.OK(t, holder.Unlock(ctx))
	must.OK(t, <-waited)
	must.Equal(t, waiter.Fence(), first+1)
}
