//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

const (
	doomedPrefix = "/doomed/"
	// doomedKeys is more than a node keeps in memory of one revision, so followers must read the
	// events of their deletion from the history.
	doomedKeys = 24_000
	// followerPauseMax is safely below the 15 seconds after which nodes give up on a silent follower.
	followerPauseMax = 8 * time.Second
	// backupGap is what the backup prints when it has lost events.
	backupGap = "was compacted"
)

// checkLargeDelete deletes many keys, changes another one and compacts all history, while the
// fan-outs, the gateways and the backup are behind. None of them may lose that change. Nobody else
// may write meanwhile.
func (c *cluster) checkLargeDelete(ctx context.Context) error {
	if c.hub != nil || c.stack != nil { // a plain subscription may lose messages on their links
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := c.putDoomedKeys(ctx); err != nil {
		return err
	}
	all, err := c.startBystanders(ctx)
	if err != nil {
		return fmt.Errorf("starting the bystanders: %w", err)
	}
	if err := c.awaitFollowers(ctx, all); err != nil {
		return err
	}
	gaps, began := strings.Count(c.backup.Log(), backupGap), time.Now()
	during, err := c.deleteAndCompact(ctx)
	if err != nil {
		return err
	}
	paused := time.Since(began)
	if err := c.awaitFollowers(ctx, all); err != nil {
		return err
	}
	missed := all.missing(during)
	if strings.Count(c.backup.Log(), backupGap) > gaps {
		missed = append(missed, errors.New("the backup has a gap"))
	}
	switch {
	case len(missed) == 0:
		say("%d bystanders and the backup missed nothing during the deletion of %d keys and a compaction", len(all), doomedKeys)
	case paused > followerPauseMax:
		say("NOT TESTED: the deletion of %d keys and a compaction took %v, for which followers cannot be paused", doomedKeys, paused)
	default:
		return fmt.Errorf("after the deletion of other keys and a compaction: %w", errors.Join(missed...))
	}
	return nil
}

func (c *cluster) putDoomedKeys(ctx context.Context) error {
	for first := 0; first < doomedKeys; first += api.MaxTxnOps {
		txn := new(kvpb.TxnRequest)
		for i := first; i < min(first+api.MaxTxnOps, doomedKeys); i++ {
			put := &kvpb.PutRequest{Key: fmt.Appendf(nil, "%s%05d", doomedPrefix, i)}
			txn.Success = append(txn.Success, &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: put}})
		}
		err := c.until(ctx, "the keys of a large delete", func() error { return c.admin.Call(ctx, api.SubjectTxn, txn, new(kvpb.TxnResponse)) })
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitFollowers changes the bystanders' key until all of them and the backup are up to date.
func (c *cluster) awaitFollowers(ctx context.Context, all bystanders) error {
	var revisions []int64
	err := c.until(ctx, "the bystanders", func() error {
		if all.reached(revisions) {
			return nil
		}
		put, err := c.admin.Put(ctx, bystanderKey, nil)
		if err != nil {
			return err
		}
		revisions = append(revisions, put.Revision)
		return errors.Join(errors.New("they are behind"), errors.Join(all.missing(revisions[0])...))
	})
	if err == nil {
		_, err = c.awaitBackup(ctx, slices.Max(revisions))
	}
	return err
}

// deleteAndCompact returns the revision in which it has changed the bystanders' key. It pauses the
// followers that are processes of their own, so that they are behind on a machine of any speed.
func (c *cluster) deleteAndCompact(ctx context.Context) (during int64, err error) {
	for _, follower := range slices.Concat(c.fanouts, c.gateways, []member{c.backup}) {
		follower.Pause()
		defer follower.Continue()
	}
	err = c.until(ctx, "a large delete and a compaction", func() error {
		if _, err := c.admin.DeleteRange(ctx, client.Prefix(doomedPrefix)); err != nil {
			return err
		}
		put, err := c.admin.Put(ctx, bystanderKey, nil)
		if err != nil {
			return err
		}
		during = put.Revision
		last, err := c.admin.Put(ctx, lastKey, nil)
		if err != nil {
			return err
		}
		_, err = c.admin.Compact(ctx, last.Revision, true)
		return err
	})
	return during, err
}
