package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A node that has filled a small disk as far as it may, and then finds the rest taken by
// somebody else, goes on, also after a kill: it reads and deletes, and what was deleted
// makes room for new data.
func TestFullDisk(t *testing.T) {
	dir := harness.SmallDisk(t, "200m")
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--data-dir", filepath.Join(dir, "node"), "--min-free-bytes", "20000000"}})
	ctx := bounded(t)
	cl, p := c.Client(), c.Nodes[0]
	putPrecious(t, ctx, cl)
	large := bytes.Repeat([]byte("v"), 200_000)
	for n := 0; ; n++ {
		_, err := cl.Put(ctx, fmt.Sprintf("/large/%d", n), large)
		if api.KindOf(err) == api.KindNoSpace {
			break
		}
		// One that is repeated when the disk is full may have taken effect before.
		if err != nil && !api.KindOf(err).Unknown() {
			t.Fatal(err)
		}
	}
	filled := shellOf(t, cl).count("/large/")
	if filled < 100 {
		t.Errorf("the disk is full with %d values", filled)
	}
	t.Logf("%d values of 200 kB fit", filled)
	// While a table is written, the space for the next one is not in reserve.
	c.Until("space to be in reserve", func(context.Context) bool {
		info, err := os.Stat(filepath.Join(dir, "node", "RESERVE"))
		return err == nil && info.Size() >= 32<<20
	})
	fillDisk(t, filepath.Join(dir, "ballast"))
	p.Kill()
	p.Start()
	c.Until("the node to serve", func(ctx context.Context) bool { return readPrecious(t, ctx, cl) })
	deleted, err := cl.DeleteRange(ctx, client.Prefix("/large/"))
	if err != nil || deleted.Deleted != int64(filled) {
		t.Fatalf("%v keys were deleted, not %d: %v", deleted, filled, err)
	}
	if _, err := cl.Compact(ctx, deleted.Revision, true); err != nil {
		t.Fatal(err)
	}
	c.AwaitPut("room for new data", cl, "/large/new", large)
	if !p.Running() || !readPrecious(t, ctx, cl) {
		t.Error("the node does not go on")
	}
}

// A replay of the log grows the state, which must not count against what deletes may write on a full disk.
func TestDeleteAfterReplayOnFullDisk(t *testing.T) {
	dir := harness.SmallDisk(t, "200m")
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--data-dir", filepath.Join(dir, "node"), "--min-free-bytes", "20000000"}})
	ctx, cl, p := bounded(t), c.Client(), c.Nodes[0]
	putPrecious(t, ctx, cl)
	for n := range 40 {
		must.OK(t, must.Err(cl.Put(ctx, fmt.Sprintf("/large/%d", n), bytes.Repeat([]byte("v"), 200_000))))
	}
	p.Kill()
	fillDisk(t, filepath.Join(dir, "ballast"))
	p.Start()
	c.Until("the node to serve", func(ctx context.Context) bool { return readPrecious(t, ctx, cl) })
	if deleted, err := cl.DeleteRange(ctx, client.Prefix("/large/")); err != nil || deleted.Deleted != 40 {
		t.Fatalf("deleting 40 keys: %v, %v", deleted, err)
	}
}

// fillDisk leaves nothing of a disk.
func fillDisk(t *testing.T, ballast string) {
	t.Helper()
	f, err := os.Create(ballast)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<20); len(block) > 0; {
		if _, err := f.Write(block); errors.Is(err, syscall.ENOSPC) {
			block = block[:len(block)/2]
		} else if err != nil {
			t.Fatal(err)
		}
	}
}
