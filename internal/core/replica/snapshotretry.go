package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
)

// snapshotBackoff delays the next snapshot for a follower whose transfers keep failing, for example because its disk is full. The
// delay is needed because each attempt scans the leader's state. Raft is told of a failure only after the delay. Until then, raft
// sends that follower nothing but heartbeats, and other followers can get a snapshot.
type snapshotBackoff struct {
	to       uint64
	failures int64 // consecutive failed transfers
	due      int64 // when to report the last failure to raft; 0 once it is reported
}

// backoffOf returns a follower's backoff, which is valid until the next call.
func (r *Replica) backoffOf(to uint64) *snapshotBackoff {
	i := slices.IndexFunc(r.backoffs, func(b snapshotBackoff) bool { return b.to == to })
	if i < 0 {
		i, r.backoffs = len(r.backoffs), append(r.backoffs, snapshotBackoff{to: to})
	}
	return &r.backoffs[i]
}

// snapshotFailed schedules the next attempt. The first failure is retried at once. After that, the delay
// is a growing multiple of the time that the failed transfer took.
func (r *Replica) snapshotFailed(to uint64) {
	b, took := r.backoffOf(to), max(r.now-r.sendingSince, snapshotBackoffMin)
	b.due = r.now + min(min(b.failures, snapshotBackoffFactorMax)*took, snapshotBackoffMax)
	b.failures++
	r.retrySnapshots()
}

// retrySnapshots reports to raft the failed transfers whose delay has passed, so that raft sends those snapshots again.
func (r *Replica) retrySnapshots() {
	for i := range r.backoffs {
		if b := &r.backoffs[i]; b.due != 0 && b.due <= r.now {
			b.due = 0
			r.rn.ReportSnapshot(b.to, raft.SnapshotFailure)
		}
	}
}

// resetBackoff ends a follower's delay and forgets its failures.
func (r *Replica) resetBackoff(to uint64) {
	if r.backoffOf(to).due != 0 {
		r.rn.ReportSnapshot(to, raft.SnapshotFailure)
	}
	r.backoffs = slices.DeleteFunc(r.backoffs, func(b snapshotBackoff) bool { return b.to == to })
}
