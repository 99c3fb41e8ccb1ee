package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// lockOrSlot is a client.Mutex or a client.Semaphore.
type lockOrSlot interface {
	Lock(context.Context) (int64, error)
	TryLock(context.Context) (int64, bool, error)
	Unlock(context.Context) error
}

func TestNameIsEitherALockOrASemaphore(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl, k := bounded(t), c.Client(), commandLine{t, c}
	session := must.In(t).Get(cl.NewSession(ctx, client.SessionTTL(5*time.Minute)))
	lock, slot := client.NewMutex(session, "/job"), client.NewSemaphore(session, "/job", 1)
	for _, order := range []struct {
		first, second lockOrSlot
		commands      [][]string
		want          string
	}{
		{lock, slot, [][]string{{"lock", "--limit=1"}, {"lock", "--limit=1", "--no-wait"}}, "in use as a lock"},
		{slot, lock, [][]string{{"lock"}, {"lock", "--no-wait"}}, "in use as a semaphore"},
	} {
		fence := must.In(t).Get(order.first.Lock(ctx))
		_, _, tried := order.second.TryLock(ctx)
		for _, err := range []error{tried, must.Err(order.second.Lock(ctx))} {
			if !errors.Is(err, client.ErrBadRequest) || !strings.Contains(err.Error(), order.want) {
				t.Errorf("%v, want %q", err, order.want)
			}
		}
		for _, args := range order.commands {
			if code, _, stderr := k.run(append(args, "/job", "--", "true")...); code != 1 || !strings.Contains(stderr, order.want) {
				t.Errorf("%q: exit code %d: %s", args, code, stderr)
			}
		}
		must.Equal(t, must.In(t).Get(cl.Range(ctx, client.All())).Revision, fence)
		must.OK(t, order.first.Unlock(ctx))
	}
}
