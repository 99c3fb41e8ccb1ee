package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// fillWithLongKeys returns the keys under /app/ that it has put until there was no space.
func (f *retainedFill) fillWithLongKeys(opts ...client.WriteOption) []string {
	keys := make([][]string, 50)
	var wg sync.WaitGroup
	for i := range keys {
		wg.Go(func() {
			for f.ctx.Err() == nil {
				key := "/app/"
				for len(key) < 3000 {
					key += rand.Text()
				}
				if _, err := f.cl.Put(f.ctx, key, nil, opts...); api.KindOf(err) == api.KindNoSpace {
					return
				}
				keys[i] = append(keys[i], key)
			}
		})
	}
	wg.Wait()
	return slices.Concat(keys...)
}

// deleteAtOnce sends a delete for each key from many clients, and returns a refusal for lack of space, if any.
func (f *retainedFill) deleteAtOnce(keys []string) (refusal error) {
	var wg sync.WaitGroup
	var refused atomic.Pointer[error]
	clients := make([]*client.Client, 50)
	for i := range clients {
		clients[i] = f.c.Client()
	}
	ctx, cancel := context.WithTimeout(f.ctx, time.Minute)
	defer cancel()
	for i, key := range keys {
		wg.Go(func() {
			// After an attempt without an answer, the refusal is only the cause of a timeout.
			if _, err := clients[i%len(clients)].Delete(ctx, key); strings.Contains(fmt.Sprint(err), string(api.KindNoSpace)) {
				refused.Store(&err)
			}
		})
	}
	wg.Wait()
	if refused.Load() == nil {
		return nil
	}
	return *refused.Load()
}

// deleteAll deletes /app/ in parts, and compacts whenever that is refused.
func (f *retainedFill) deleteAll() {
	f.t.Helper()
	for range 20 {
		out, err := exec.CommandContext(f.ctx, filepath.Join(harness.Bin(), "kvorum"), "del", "--prefix", "--parts", "/app/", "--server", f.c.URLs[0]).CombinedOutput()
		if err == nil {
			return
		}
		f.follow(fmt.Errorf("%s", out), "defrag --compact")
	}
	f.t.Fatal("the deletes do not end")
}

// Deleting a key writes it twice more. Where keys are most of the data, that needs more than the disk has left.
func TestDeleteLongKeysWithoutSpace(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: smallDiskFlags(t)})
	f := &retainedFill{t, bounded(t), c, c.Client(), make([]byte, 1_000_000)}
	putPrecious(t, f.ctx, f.cl)
	f.fillWithLongKeys()
	_, refusal := f.cl.DeleteRange(f.ctx, client.Prefix("/app/"))
	if api.KindOf(refusal) != api.KindNoSpace || !strings.Contains(refusal.Error(), "kvorum del --prefix --parts") {
		t.Fatalf("deleting all at once: %v", refusal)
	}
	f.deleteAll()
	f.follow(refusal, "defrag --compact")
	f.wantRoom()
}

// The end of a lease deletes its keys in one revision. It waits until there is space for that.
func TestEndLargeLeaseWithoutSpace(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: smallDiskFlags(t)})
	f := &retainedFill{t, bounded(t), c, c.Client(), make([]byte, 1_000_000)}
	putPrecious(t, f.ctx, f.cl)
	lease, err := f.cl.GrantLease(f.ctx, time.Hour)
	must.OK(t, err)
	f.fillWithLongKeys(client.WithLease(lease.ID))
	_, refusal := f.cl.RevokeLease(f.ctx, lease.ID)
	if api.KindOf(refusal) != api.KindNoSpace {
		t.Fatalf("the revocation: %v", refusal)
	}
	f.deleteAll()
	must.OK(t, must.Err(f.cl.RevokeLease(f.ctx, lease.ID)))
	f.follow(refusal, "defrag --compact")
	f.wantRoom()
}

// An expiry has no client that could get the refusal, so the leader logs why the lease stays.
func TestPostponedExpiryIsLogged(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: smallDiskFlags(t)})
	f := &retainedFill{t, bounded(t), c, c.Client(), nil}
	lease := must.In(t).Get(f.cl.GrantLease(f.ctx, 10*time.Second))
	filled := make(chan struct{})
	go func() {
		defer close(filled)
		f.fillWithLongKeys(client.WithLease(lease.ID))
	}()
	for {
		select {
		case <-time.After(time.Second):
			_, _ = f.cl.KeepAlive(f.ctx, lease.ID) // the next renewal makes up for a failed one
		case <-filled:
			c.Nodes[0].AwaitLog("an expired lease keeps its keys")
			return
		}
	}
}

// Each of these deletes fits into the space that is left when it arrives, but not all of them do.
func TestConcurrentDeletesWithoutSpace(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: smallDiskFlags(t)})
	f := newRetainedFill(t, c)
	keys := f.fillWithLongKeys()
	refusal := f.deleteAtOnce(keys)
	for i := 0; refusal == nil && i < len(keys); i++ { // on a busy machine, all of them may have timed out
		if _, err := f.cl.Delete(f.ctx, keys[i]); api.KindOf(err) == api.KindNoSpace {
			refusal = err
		}
	}
	if refusal == nil {
		t.Fatal("no delete was refused")
	}
	f.follow(refusal, "retain PREFIX --remove")
	f.deleteBucket()
	f.follow(refusal, "defrag --compact")
	f.deleteAll()
	f.follow(refusal, "defrag --compact")
	f.wantRoom()
}

// Deletes that arrive together below the quota do not all copy their values at once.
func TestConcurrentDeletesBelowTheQuota(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--quota-bytes", "80000000"}})
	f := newRetainedFill(t, c)
	must.OK(t, f.deleteAtOnce(f.put(75)))
	c.Until("the alarm", func(ctx context.Context) bool {
		_, err := f.cl.Put(ctx, "/new", nil)
		return api.KindOf(err) == api.KindNoSpace
	})
	if bytes := c.Status(f.ctx, f.cl, 0).GetStateBytes(); bytes == 0 || bytes > 100_000_000 {
		t.Errorf("the state has %d bytes", bytes)
	}
}
