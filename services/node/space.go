package node

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/badgerstore"
	"github.com/kvorum/kvorum/libs/core/command"
)

// smallDiskBytes is the size of a disk on which the node says at the start how much
// of it holds data.
const smallDiskBytes = 2 << 30

// grows reports whether a command can make the store larger for good: a put
// does, alone or in any branch of a transaction, and so does a new lease;
// deletes and compactions make room. No command makes nothing larger.
func grows(c *command.Command) bool {
	switch op := c.GetOp().(type) {
	case *command.Command_Put, *command.Command_LeaseGrant:
		return true
	case *command.Command_Txn:
		return txnGrows(op.Txn)
	}
	return false
}

func txnGrows(t *kvpb.TxnRequest) bool {
	for _, ops := range [][]*kvpb.RequestOp{t.Success, t.Failure} {
		for _, op := range ops {
			if op.GetPut() != nil || op.GetTxn() != nil && txnGrows(op.GetTxn()) {
				return true
			}
		}
	}
	return false
}

// admit refuses a write that grows the store while this node's disk is nearly full, or
// if there is no room for it in the quota of any voter.
func (n *Node) admit(r *request) error {
	low, full := n.lowSpace.Load(), n.fullVoter.Load()
	switch {
	case !low && full == nil && n.quota.bytes == 0, !grows(r.parsed.Command):
		return nil
	case low:
		return api.Errorf(api.KindNoSpace, "%s has %d MiB of disk left, less than --min-free-bytes (%d MiB): delete keys, compact, or give it more space",
			n.cfg.Name, n.freeBytes.Load()>>20, n.cfg.MinFreeBytes>>20)
	}
	r.grows = len(r.parsed.Entry)
	if !n.quota.admit(r.grows) {
		full = &n.cfg.Name
	}
	if full == nil {
		return nil
	}
	return api.Errorf(api.KindNoSpace, "the state of %s has no room left in its --quota-bytes: delete keys and compact, or raise the quota", *full)
}

// watchSpace checks the disk until ctx ends, often: others may fill it. It looks after
// the memory as well.
func (n *Node) watchSpace(ctx context.Context) {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	var h heap
	var gc collector
	gc.allocated, _ = heapBytes()
	n.checkDisk()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			n.checkSpace()
			h.look(n.published().Index + uint64(n.responder.taken.Load()))
			if !tuned() {
				gc.look(heapBytes())
			}
		}
	}
}

// checkDisk refuses a disk that can hardly ever have the free space that is asked for,
// and says what fits on a small one.
func (n *Node) checkDisk() {
	size, err := badgerstore.DiskBytes(n.cfg.DataDir)
	switch free := n.freeBytes.Load(); {
	case err != nil:
		n.fail(err)
	case size < n.cfg.MinFreeBytes/4:
		n.fail(fmt.Errorf("the disk of %s has %d MiB of space in all, and --min-free-bytes asks for %d MiB of it: give it more space, or ask for less", n.cfg.DataDir, size>>20, n.cfg.MinFreeBytes>>20))
	case size < smallDiskBytes:
		n.log.Info("the disk is small: merging needs as much space as there is data, so that about half of the rest can be filled",
			"diskBytes", size, "restBytes", free-min(free, n.cfg.MinFreeBytes))
	}
}

// checkSpace raises the alarm well before the disk is full. What is still written then
// has its space in reserve.
func (n *Node) checkSpace() {
	free, err := n.store.FreeBytes()
	if err != nil {
		n.fail(fmt.Errorf("reading the free disk space: %w", err))
		return
	}
	n.freeBytes.Store(free)
	low := free < n.cfg.MinFreeBytes
	if n.lowSpace.Swap(low) != low {
		if low {
			n.log.Warn("the disk is nearly full: writes that grow the store are refused", "freeBytes", free, "minFreeBytes", n.cfg.MinFreeBytes)
		} else {
			n.log.Info("the disk has space again", "freeBytes", free)
		}
	}
	n.quota.look(n.store.State().Bytes)
}
