//go:build linux

package diskerror

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// A node stops when its disk fails during a defragmentation, although no client writes.
func TestDiskErrorInBackgroundWork(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	p := c.Nodes[0]
	p.Terminate()
	disk := moveOnto(t, p)
	p.Start()
	ctx, cl := waittest.Context(t), c.Client()
	c.AwaitPut("a write", cl, "/a", []byte("old"))
	last, err := cl.Put(ctx, "/a", []byte("new"))
	must.OK(t, err)
	must.OK(t, must.Err(cl.Compact(ctx, last.Revision, true)))
	disk.FailWrites(syscall.EIO)
	// The client retries for as long as the node is down.
	waittest.Run(t, func(ctx context.Context) error {
		if _, err := cl.Defragment(ctx, p.Name); err == nil {
			return errors.New("the defragmentation succeeded on a disk that fails")
		}
		return nil
	})
	if p.Wait() != 1 || !strings.Contains(p.Log(), syscall.EIO.Error()) {
		t.Errorf("the node ended with exit code %d", p.Wait())
	}
}
