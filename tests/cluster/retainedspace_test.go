package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// retainedFill fills a store with keys under /app/, which a rule and a bucket cover.
type retainedFill struct {
	t     *testing.T
	ctx   context.Context
	c     *harness.Cluster
	cl    *client.Client
	value []byte
}

func newRetainedFill(t *testing.T, c *harness.Cluster) *retainedFill {
	f := &retainedFill{t, bounded(t), c, c.Client(), make([]byte, 1_000_000)}
	rand.Read(f.value)
	putPrecious(t, f.ctx, f.cl)
	c.Until("the rule", func(ctx context.Context) bool { return f.cl.Retain(ctx, "/app/", 5, 0) == nil })
	bucket := &kvpb.BucketSetRequest{Name: "app", Settings: &kvpb.BucketSettings{History: 5}}
	must.OK(t, f.cl.Call(f.ctx, api.SubjectBucketSet, bucket, &kvpb.BucketResponse{}))
	return f
}

// put puts n keys that must fit, and returns them.
func (f *retainedFill) put(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint("/app/", i))
		must.OK(f.t, must.Err(f.cl.Put(f.ctx, keys[i], f.value)))
	}
	return keys
}

// fill puts keys until there is no space, and returns their number and the error.
func (f *retainedFill) fill() (int, error) { return f.fillUpTo(0) }

// fillUpTo is fill, but puts only empty values after valuesMax large ones. 0 sets no such limit.
func (f *retainedFill) fillUpTo(valuesMax int) (int, error) {
	for n := 0; ; {
		key, value := fmt.Sprint("/app/", n), f.value
		if n > 0 && n == valuesMax {
			key, value = "/empty", nil
		}
		_, err := f.cl.Put(f.ctx, key, value)
		if api.KindOf(err) == api.KindNoSpace {
			return n, err
		} else if err != nil && !api.KindOf(err).Unknown() {
			f.t.Fatal(err)
		}
		if value != nil {
			n++
		}
	}
}

// follow runs a command that the refusal names. PREFIX stands for the rule's.
func (f *retainedFill) follow(refusal error, line string) {
	f.t.Helper()
	if !strings.Contains(refusal.Error(), "kvorum "+line) {
		f.t.Fatalf("the error does not name %q: %v", line, refusal)
	}
	words := strings.Fields(strings.Replace(line, "PREFIX", "/app/", 1))
	command(f.t, harness.Bin(), strings.Join(f.c.URLs, ","), words[0], words[1:]...)
}

// repeatDelete repeats a deletion until it succeeds. Whenever it lacks space, it compacts first, as the error advises.
func (f *retainedFill) repeatDelete(what string, del func(context.Context) error) {
	f.t.Helper()
	f.c.Until("the deletion of "+what, func(ctx context.Context) bool {
		err := del(ctx)
		if api.KindOf(err) == api.KindNoSpace {
			f.follow(err, "defrag --compact")
		}
		return err == nil
	})
}

func (f *retainedFill) deleteBucket() {
	f.t.Helper()
	f.repeatDelete("the bucket", func(ctx context.Context) error {
		return f.cl.Call(ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: "app"}, &kvpb.BucketPurgeResponse{})
	})
}

// wantRoom waits until a large value is accepted, and checks that nothing else was lost.
func (f *retainedFill) wantRoom() {
	f.t.Helper()
	f.c.AwaitPut("room for new data", f.cl, "/new", f.value)
	for _, p := range f.c.Nodes {
		if !p.Running() {
			f.t.Fatalf("%s has stopped", p.Name)
		}
	}
	if !readPrecious(f.t, f.ctx, f.cl) {
		f.t.Error("other keys cannot be read")
	}
	sameDigests(f.t, f.c)
}

func smallDiskFlags(t *testing.T) []string {
	return []string{"--data-dir", filepath.Join(harness.SmallDisk(t, "200m"), "node"), "--min-free-bytes", "20000000"}
}

// Deleted values that two rules retain take three times their space, which no voter is made to
// write if it lacks that. They stay readable, and the error's advice frees their space.
func TestDeleteRetainedWithoutSpace(t *testing.T) {
	quota := func(*testing.T) []string { return []string{"--quota-bytes", "40000000"} }
	for name, tc := range map[string]struct {
		nodes    int
		flags    func(*testing.T) []string
		oneByOne bool
		// A follower notices only at its next check that it is over its quota. Until then, more
		// values could use up its margin for deletes.
		valuesMax int
	}{
		"the leader's disk":  {1, smallDiskFlags, false, 0},
		"a follower's disk":  {3, smallDiskFlags, true, 0},
		"the leader's quota": {1, quota, true, 0},
		"a follower's quota": {3, quota, false, 44},
	} {
		t.Run(name, func(t *testing.T) {
			flags, o := tc.flags(t), harness.Options{Nodes: tc.nodes}
			if tc.nodes == 1 {
				o.NodeFlags = flags
			}
			c := harness.Start(t, o)
			full := (c.Leader() + 1) % tc.nodes
			if tc.nodes > 1 {
				c.Nodes[full].Restart(flags...)
			}
			f := newRetainedFill(t, c)
			c.Until("the node to be ready", func(ctx context.Context) bool { return c.Status(ctx, f.cl, full).GetReady() })
			n, refusal := f.fillUpTo(tc.valuesMax)
			if !strings.Contains(refusal.Error(), c.Nodes[full].Name) {
				t.Errorf("the error does not name the node: %v", refusal)
			}
			// A delete can find its margin used up: the leader learns late that a follower is full, and buffered writes count twice
			// while they are flushed.
			for i := 0; tc.oneByOne && i < n; i++ {
				key := fmt.Sprint("/app/", i)
				f.repeatDelete(key, func(ctx context.Context) error { return must.Err(f.cl.Delete(ctx, key)) })
			}
			f.repeatDelete("the prefix", func(ctx context.Context) error { return must.Err(f.cl.DeleteRange(ctx, client.Prefix("/app/"))) })
			// Two checkpoints give the sweeps time. The compaction must not discard what they have left.
			f.follow(refusal, "defrag --compact")
			f.follow(refusal, "defrag --compact")
			// A truncation of the log can clear the alarm, until the next copies raise it again.
			var err error
			c.Until("a put to be refused", func(ctx context.Context) bool {
				_, err = f.cl.Put(ctx, "/empty", nil)
				return api.KindOf(err) == api.KindNoSpace
			})
			if !strings.Contains(err.Error(), "wait to be retained") {
				t.Fatalf("a put while copies wait: %v", err)
			}
			// The node makes copies whenever it has space, for example after it has truncated its log.
			// How many it makes depends on timing. All of them would take the space of 2n values.
			bytes := c.Status(f.ctx, f.cl, full).GetStateBytes()
			if bytes == 0 || bytes >= uint64(2*n*len(f.value)) {
				t.Fatalf("%d values take %d bytes after their deletion", n, bytes)
			}
			page := &kvpb.VersionsResponse{}
			if err := f.cl.Call(f.ctx, api.SubjectVersions, &kvpb.VersionsRequest{Key: []byte("/app/9")}, page); err != nil ||
				len(page.Events) != 2 || string(page.Events[1].Kv.Value) != string(f.value) {
				t.Fatalf("the deleted key has %d versions: %v", len(page.Events), err)
			}
			f.follow(refusal, "retain PREFIX --purge --compact")
			f.follow(refusal, "defrag --compact")
			f.wantRoom()
		})
	}
}

// Deletes that begin below the quota raise the alarm themselves, before their copies use up the margin.
func TestDeleteRetainedBelowTheQuota(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--quota-bytes", "40000000"}})
	f := newRetainedFill(t, c)
	for _, key := range f.put(30) {
		if _, err := f.cl.Delete(f.ctx, key); err != nil {
			t.Fatalf("delete %s: %v", key, err)
		}
	}
	if bytes := c.Status(f.ctx, f.cl, 0).GetStateBytes(); bytes == 0 || bytes > 56_000_000 {
		t.Errorf("the state has %d bytes", bytes)
	}
}

// The third release filled its disk with such copies, and stopped again at every start.
func TestStartAfterCopiesFilledTheDisk(t *testing.T) {
	c := harness.StartFrom(t, harness.OldRelease(t, 3), harness.Options{Nodes: 1, NodeFlags: smallDiskFlags(t)})
	f, p := newRetainedFill(t, c), c.Nodes[0]
	must.OK(t, f.cl.Retain(f.ctx, "/app", 5, 0)) // two copies can just fit
	_, _ = f.fill()
	must.OK(t, must.Err(f.cl.DeleteRange(f.ctx, client.Prefix("/app/"))))
	c.Until("the release to stop", func(context.Context) bool { return !p.Running() })
	if code := p.Wait(); code == 0 || !strings.Contains(p.Log(), "not enough free disk space") {
		t.Fatalf("the release has exited with code %d", code)
	}
	p.From(harness.Bin())
	p.Start()
	var refusal error
	c.Until("the node to refuse a put", func(ctx context.Context) bool {
		_, refusal = f.cl.Put(ctx, "/new", f.value)
		return api.KindOf(refusal) == api.KindNoSpace
	})
	f.follow(refusal, "retain PREFIX --purge --compact")
	f.follow(refusal, "defrag --compact")
	f.wantRoom()
}
