package maintenance

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/badgerstore"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/services/node/internal/wait"
)

// smallDiskBytes is the size of a disk on which the node says at the start how much
// of it holds data.
const smallDiskBytes = 2 << 30

// Space tracks the free disk space and the quota.
type Space struct {
	*env
	free  atomic.Uint64
	low   atomic.Bool
	quota quota
	// fullVoter is the name of another voter that is over its quota; nil: none.
	fullVoter atomic.Pointer[string]
}

// grows reports whether a command can make the store larger for good: a put
// does, alone or in any branch of a transaction, and so do a new lease and a retention rule;
// deletes and compactions make room. No command makes nothing larger.
func grows(c *command.Command) bool {
	switch op := c.GetOp().(type) {
	case *command.Command_Put, *command.Command_LeaseGrant:
		return true
	case *command.Command_BucketSet:
		return !op.BucketSet.Update // an update can lower the history
	case *command.Command_BucketWrite:
		return op.BucketWrite.Operation == kvpb.BucketWriteRequest_PUT
	case *command.Command_Retain:
		return op.Retain.Versions > 0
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

// Admit refuses a write that grows the store while this node's disk is nearly full, or
// if there is no room for it in the quota of any voter. It returns the bytes for Wrote.
func (s *Space) Admit(c *command.Command, entryBytes int) (int, error) {
	low, full := s.low.Load(), s.fullVoter.Load()
	switch {
	case !low && full == nil && s.quota.bytes == 0, !grows(c):
		return 0, nil
	case low:
		return 0, api.Errorf(api.KindNoSpace, "%s has %d MiB of free disk space, less than --min-free-bytes (%d MiB): delete keys, compact, or add disk space",
			s.view.Name, s.Free()>>20, s.MinFreeBytes>>20)
	case !s.quota.admit(entryBytes):
		full = &s.view.Name
	case full == nil:
		return entryBytes, nil
	}
	return 0, api.Errorf(api.KindNoSpace, "the storage quota (--quota-bytes) of %s is exceeded: delete keys and compact, or raise the quota", *full)
}

// Wrote counts an admitted write that has succeeded.
func (s *Space) Wrote(bytes int) { s.quota.wrote(bytes) }

// Alarm reports whether this node lacks disk space or is over its quota.
func (s *Space) Alarm() bool { return s.low.Load() || s.quota.over.Load() }

// Free is the disk space at the last check.
func (s *Space) Free() uint64 { return s.free.Load() }

// run checks the disk until ctx ends, often: others may fill it.
func (s *Space) run(ctx context.Context) {
	s.checkDisk()
	for range wait.Every(ctx, wait.Tick) {
		s.check()
	}
}

// checkDisk refuses a disk that can hardly ever have the free space that is asked for,
// and says what fits on a small one.
func (s *Space) checkDisk() {
	size, err := badgerstore.DiskBytes(s.view.Options.DataDir)
	switch free := s.free.Load(); {
	case err != nil:
		s.Fail(err)
	case size < s.MinFreeBytes/4:
		s.Fail(fmt.Errorf("the disk of %s has %d MiB of space in total, but --min-free-bytes is %d MiB: use a larger disk, or lower the setting", s.view.Options.DataDir, size>>20, s.MinFreeBytes>>20))
	case size < smallDiskBytes:
		s.Log.Info("the disk is small: merging tables needs as much free space as the data takes, so only about half of the remaining space is usable",
			"diskBytes", size, "restBytes", free-min(free, s.MinFreeBytes))
	}
}

// check raises the alarm well before the disk is full. What is still written then
// has its space in reserve.
func (s *Space) check() {
	free, err := s.store.FreeBytes()
	if err != nil {
		s.Fail(fmt.Errorf("reading the free disk space: %w", err))
		return
	}
	s.free.Store(free)
	low := free < s.MinFreeBytes
	if s.low.Swap(low) != low {
		if low {
			s.Log.Warn("the disk is nearly full: writes that grow the store are refused", "freeBytes", free, "minFreeBytes", s.MinFreeBytes)
		} else {
			s.Log.Info("the disk has enough free space again", "freeBytes", free)
		}
	}
	s.quota.sample(s.store.State().Bytes)
}
