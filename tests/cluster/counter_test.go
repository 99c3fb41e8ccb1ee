package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Update and kvorum incr count together while leaders are killed. No increment is lost or applied twice.
func TestCounterAcrossFailovers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	ctx, cl := bounded(t), c.Client()
	update := func() (string, error) {
		sum, err := cl.Update(ctx, "/n", func(old []byte, _ bool) ([]byte, error) {
			n, err := strconv.Atoi("0" + string(old))
			return []byte(strconv.Itoa(n + 1)), err
		})
		return string(sum), err
	}
	incr := func() (string, error) {
		out, err := harness.Command(t, "kvorum", "--server", strings.Join(c.URLs, ","), "incr", "/n").CombinedOutput()
		if lines := strings.Fields(string(out)); err == nil {
			return lines[len(lines)-1], nil
		} else if strings.Contains(string(out), "may have taken effect") {
			err = client.ErrTimeout
		}
		return "", err
	}

	var acknowledged, unknown atomic.Int64
	var sums sync.Map
	var callers sync.WaitGroup
	running, stop := context.WithCancel(ctx)
	defer callers.Wait()
	defer stop()
	for _, increment := range []func() (string, error){update, update, update, update, update, incr} {
		callers.Go(func() {
			for running.Err() == nil {
				switch sum, err := increment(); {
				case err == nil:
					acknowledged.Add(1)
					if _, twice := sums.LoadOrStore(sum, true); twice {
						t.Errorf("two callers got the sum %s", sum)
					}
				case errors.Is(err, client.ErrTimeout):
					unknown.Add(1)
				}
			}
		})
	}
	progress := func() {
		goal := acknowledged.Load() + 40
		waittest.Until(t, "more increments", func() bool { return acknowledged.Load() >= goal })
	}
	for range 2 {
		progress()
		leader := c.Nodes[c.Leader()]
		leader.Kill()
		progress()
		leader.Start()
	}
	stop()
	callers.Wait()

	var total int64
	must.In(t).Get(fmt.Sscan(string(must.In(t).Get(cl.Get(ctx, "/n")).Value), &total))
	if least := acknowledged.Load(); total < least || total > least+unknown.Load() {
		t.Errorf("the total is %d after %d acknowledged and %d unknown increments", total, least, unknown.Load())
	}
}
