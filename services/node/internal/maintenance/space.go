package maintenance

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/events"
)

// On a disk smaller than smallDiskBytes, the node logs at startup how much of it is usable.
const smallDiskBytes = 2 << 30

// While the free space is within nearBytes of --min-free-bytes, the disk is checked every checkNearEvery. Frequent checks are
// needed because deleting keys that a retention rule covers writes much more than the size of the request.
const (
	nearBytes      = 256 << 20
	checkNearEvery = 25 * time.Millisecond
)

// Space tracks the free disk space and the quota of all voters.
type Space struct {
	*env
	peers *cluster.Peers
	// followers has the positions of the readers of the event feed. Nodes exchange them in the same messages as their free space.
	followers *events.Followers
	// replayEnd is the log's last index at startup. Applying the entries up to that index only restores what a crash had lost. So
	// the growth of the state during that replay does not count against the allowance for deletes.
	replayEnd uint64

	free   atomic.Uint64
	spare  atomic.Uint64
	low    atomic.Bool
	quota  quota
	others reports

	allowance                    allowance
	rowsInFlight, copiesInFlight atomic.Int64 // the sums of all reservations
	postponed                    sync.Map     // the ids of expired leases whose deletion waits for disk space

	removalStalled atomic.Bool // whether a bucket's deletion or purge was stalled when this node last led and checked

	applied       atomic.Uint64 // the state's index at the last check
	alarmed       atomic.Bool   // the result of Alarm at the last check
	alarmProposed atomic.Uint64 // the state's index when an alarm was last proposed
	alarmChanged  wait.Signal
	sweepDue      wait.Signal // some voter's alarm has changed
}

// Alarm reports whether this node lacks disk space or is over its quota.
func (s *Space) Alarm() bool { return s.low.Load() || s.quota.over.Load() }

// Lacking reports whether any voter lacks disk space or is over its quota.
func (s *Space) Lacking() bool { return s.least().Low }

// LowDisk reports whether this node lacks disk space.
func (s *Space) LowDisk() bool { return s.low.Load() }

// Free is the disk space at the last check.
func (s *Space) Free() uint64 { return s.free.Load() }

// run checks the free space until ctx ends. It checks often, because other programs may fill the disk. It also stops the node if
// a flush or a merge has failed in the background, which an idle node would not otherwise notice.
func (s *Space) run(ctx context.Context) {
	s.checkDisk()
	for wait.Idle(ctx, s.checkPause()) {
		if err := s.store.Failure(); err != nil {
			s.Fail(err)
			return
		}
		s.check()
	}
}

// checkPause returns the time until the next check.
func (s *Space) checkPause() time.Duration {
	if s.Free() < s.MinFreeBytes+nearBytes {
		return checkNearEvery
	}
	return wait.Tick
}

// checkDisk stops the node if its disk is much smaller than --min-free-bytes. For a small disk, it logs how much is usable.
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

// check measures the free space and the state's size, and updates the alarm. The alarm is raised well before the disk is full, so
// the writes that are still allowed have space left.
func (s *Space) check() {
	var applied uint64
	var compacted int64
	if s.raft.Started() {
		applied, compacted = s.raft.State().Index, s.raft.State().Compacted
	}
	free, err := s.store.FreeBytes()
	spare, spareErr := s.store.SpareBytes()
	if err = errors.Join(err, spareErr); err != nil {
		s.Fail(fmt.Errorf("reading the free disk space: %w", err))
		return
	}
	s.free.Store(free)
	s.spare.Store(spare)
	low := free < s.MinFreeBytes
	if s.low.Swap(low) != low {
		if low {
			s.Log.Warn("the disk is nearly full: writes that grow the store are refused", "freeBytes", free, "minFreeBytes", s.MinFreeBytes)
		} else {
			s.Log.Info("the disk has enough free space again", "freeBytes", free)
		}
	}
	s.quota.sample(s.store.State().Bytes)
	s.allowance.sample(spare == 0 && applied >= s.replayEnd, compacted, s.store.State().Bytes)
	s.applied.Store(applied)
	if alarm := s.Alarm(); s.alarmed.Swap(alarm) != alarm {
		s.alarmChanged.Notify()
		s.sweepDue.Notify()
	}
}

// report returns this node's space as of the last check. The copies that retention rules make of deleted values may use half of
// --min-free-bytes. Only half of the free disk space is reported as usable, because merging tables temporarily needs twice the
// size of the data.
func (s *Space) report() report {
	copyBytes, spare := s.quota.left()
	disk := int64(s.spare.Load() / 2)
	return report{
		OverQuota: s.Alarm(), LowDisk: s.low.Load(), Applied: s.applied.Load(),
		CopyBytes: min(copyBytes, (int64(s.Free())-int64(s.MinFreeBytes/2))/2), SpareBytes: min(spare, disk),
		DeleteBytes: max(disk, s.allowance.left()),
	}
}
