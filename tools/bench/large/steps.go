package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	prefix        = "/large/"
	deletedPrefix = prefix + "0"
	keysMax       = 1_000_000_000
	// These constants set the clients and transactions of the load. A transaction has txnKeys keys, or fewer if their
	// size would exceed txnBytes.
	loaders  = 8
	txnKeys  = 100
	txnBytes = 256 << 10
	// aloneFor is how long the steady load is measured by itself.
	aloneFor = 15 * time.Second
)

// key returns the ith key. Those that a delete step removes have a prefix of their own.
func (o options) key(i int) string {
	if i < o.deleted() {
		return fmt.Sprintf("%s%09d", deletedPrefix, i)
	}
	return fmt.Sprintf("%s1%09d", prefix, i)
}

// deleted returns the number of keys that the delete step removes from the start of the key range. The steady load
// overwrites only the remaining keys.
func (o options) deleted() int { return min(o.keys/10, 1_000_000) }

type step struct {
	name string
	run  func(context.Context) error
	// bounded is set if no write may wait for longer than waitMax during the step.
	bounded bool
}

// selectable returns the steps of --steps by their names.
func (c *cluster) selectable() map[string]step {
	return map[string]step{
		"alone":        {"the steady load alone", func(ctx context.Context) error { wait.Sleep(ctx, aloneFor); return nil }, true},
		"compact":      {"compact", c.compact, true},
		"defragment":   {"defragment the leader", c.limited(c.defragment), true},
		"backup":       {"back up", c.limited(c.backUp), true},
		"delete":       {fmt.Sprintf("delete %d keys", c.deleted()), c.delete, false},
		"delete-parts": {fmt.Sprintf("delete %d keys in parts", c.deleted()), c.deleteParts, true},
		"restart":      {"restart the leader after `kill -9`", c.restart, false},
	}
}

var errStopped = errors.New("stopped at --step-limit")

// limited ends a step with errStopped after --step-limit.
func (c *cluster) limited(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		if c.stepLimit > 0 {
			defer time.AfterFunc(c.stepLimit, func() { cancel(errStopped) }).Stop()
		}
		err := run(ctx)
		return cmp.Or(context.Cause(ctx), err)
	}
}

// runSteps returns the results of all steps up to the first that fails.
func (c *cluster) runSteps(ctx context.Context) (results []result, err error) {
	steps := []step{
		{"load one node", c.load, false},
		{"join a second node", c.join(c.nodes[1]), true},
		{"join a third node", c.join(c.nodes[2]), true},
	}
	for _, name := range c.steps {
		steps = append(steps, c.selectable()[name])
	}
	for i, s := range steps {
		if i == nodes {
			if err := c.limitCPUs(); err != nil {
				return results, err
			}
		}
		r, err := c.measure(ctx, s)
		if err != nil {
			return results, fmt.Errorf("%s: %w", s.name, errors.Join(err, context.Cause(ctx)))
		}
		fmt.Fprint(os.Stderr, r.row())
		results = append(results, r)
	}
	return results, c.checkKeys(ctx)
}

// load puts the keys in ascending order.
func (c *cluster) load(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	each := min(txnKeys, txnBytes/len(c.value))
	var next atomic.Int64
	var wg sync.WaitGroup
	for range loaders {
		wg.Go(func() {
			for ctx.Err() == nil {
				first := int(next.Add(int64(each))) - each
				if first >= c.keys {
					return
				}
				txn := c.admin.Txn()
				for i := first; i < min(first+each, c.keys); i++ {
					txn.Then(client.Put(c.key(i), c.value))
				}
				if _, err := txn.Commit(ctx); err != nil {
					cancel(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

func (c *cluster) join(n *node) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := n.Start(); err != nil {
			return err
		}
		return c.awaitVoter(ctx, n)
	}
}

func (c *cluster) compact(ctx context.Context) error {
	last, err := c.admin.Put(ctx, c.key(c.keys-1), c.value)
	if err == nil {
		_, err = c.admin.Compact(ctx, last.Revision, true)
	}
	return err
}

func (c *cluster) defragment(ctx context.Context) error {
	leader, err := c.leader(ctx)
	if err == nil {
		_, err = c.admin.Defragment(ctx, leader.name)
	}
	return err
}

// backUp pipes a backup to the command that verifies it.
func (c *cluster) backUp(ctx context.Context) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	save, verify := c.command(ctx, "snapshot", "save", "-"), c.command(ctx, "snapshot", "status", "/dev/stdin", "-o", "json")
	save.Stdout, verify.Stdin = w, r
	if err := errors.Join(save.Start(), w.Close()); err != nil {
		return errors.Join(err, r.Close())
	}
	out, err := verify.Output()
	if err := errors.Join(err, r.Close(), save.Wait()); err != nil {
		return err
	}
	var summary struct {
		Keys int `json:"keys,string"`
	}
	if err := json.Unmarshal(out, &summary); err != nil || summary.Keys == c.keys-c.gone {
		return err
	}
	return fmt.Errorf("the backup has %d keys, not %d", summary.Keys, c.keys-c.gone)
}

func (c *cluster) delete(ctx context.Context) error {
	res, err := c.admin.DeleteRange(ctx, client.Prefix(deletedPrefix))
	if err == nil && res.Deleted != int64(c.deleted()) {
		err = fmt.Errorf("%d keys were deleted", res.Deleted)
	}
	c.gone = c.deleted()
	return err
}

func (c *cluster) deleteParts(ctx context.Context) error {
	out, err := c.command(ctx, "del", "--prefix", "--parts", deletedPrefix).Output()
	if got := strings.TrimSpace(string(out)); err == nil && got != strconv.Itoa(c.deleted()) {
		err = fmt.Errorf("%s keys were deleted", got)
	}
	c.gone = c.deleted()
	return err
}

func (c *cluster) restart(ctx context.Context) error {
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	leader.Kill()
	return c.join(leader)(ctx)
}

// checkKeys counts the keys through every node.
func (c *cluster) checkKeys(ctx context.Context) error {
	for _, n := range c.nodes {
		cl, err := client.Connect(ctx, n.url, client.GivenServersOnly(), client.Timeout(patience))
		if err != nil {
			return err
		}
		res, err := cl.Range(ctx, client.Prefix(prefix), client.CountOnly())
		cl.Close()
		if err != nil {
			return err
		}
		if want := int64(c.keys - c.gone); res.Count != want {
			return fmt.Errorf("%s has %d keys in the end, not %d", n.name, res.Count, want)
		}
	}
	return nil
}
