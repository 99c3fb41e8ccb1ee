package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/client"
)

const (
	prefix  = "/large/"
	keysMax = 1_000_000_000
	// These constants set the clients and transactions of the load. A transaction has txnKeys keys, or fewer if their
	// size would exceed txnBytes.
	loaders  = 8
	txnKeys  = 100
	txnBytes = 256 << 10
)

func key(i int) string { return fmt.Sprintf("%s%010d", prefix, i) }

// deleted returns the number of keys that the delete step removes from the start of the key range. The steady load
// overwrites only the remaining keys.
func (o options) deleted() int { return min(o.keys/10, 1_000_000) }

type step struct {
	name string
	run  func(context.Context) error
	// bounded is set if no write may wait for longer than waitMax during the step.
	bounded bool
}

// runSteps returns the results of all steps up to the first that fails.
func (c *cluster) runSteps(ctx context.Context) (results []result, err error) {
	for _, s := range []step{
		{"load one node", c.load, false},
		{"join a second node", c.join(c.nodes[1]), true},
		{"join a third node", c.join(c.nodes[2]), true},
		{"compact", c.compact, true},
		{"defragment the leader", c.defragment, true},
		{"back up", c.backUp, true},
		{fmt.Sprintf("delete %d keys", c.deleted()), c.delete, false},
		{"restart the leader after `kill -9`", c.restart, false},
	} {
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
					txn.Then(client.Put(key(i), c.value))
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
	last, err := c.admin.Put(ctx, key(c.keys-1), c.value)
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
	if err := json.Unmarshal(out, &summary); err != nil || summary.Keys == c.keys {
		return err
	}
	return fmt.Errorf("the backup has %d keys, not %d", summary.Keys, c.keys)
}

func (c *cluster) delete(ctx context.Context) error {
	res, err := c.admin.DeleteRange(ctx, client.Interval(key(0), key(c.deleted())))
	if err == nil && res.Deleted != int64(c.deleted()) {
		err = fmt.Errorf("%d keys were deleted", res.Deleted)
	}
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
		if want := int64(c.keys - c.deleted()); res.Count != want {
			return fmt.Errorf("%s has %d keys in the end, not %d", n.name, res.Count, want)
		}
	}
	return nil
}
