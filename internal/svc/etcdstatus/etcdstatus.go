// Package etcdstatus describes a node in etcd's terms: the size and quota of its database, and the
// metrics of a member. Nodes and gateways share it, so that they report the same.
package etcdstatus

import (
	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// emptyBytes is the smallest size that is reported: one disk block. Sizes and quotas must not be 0, because alerts divide by
// them.
const emptyBytes = 4096

// Size is the disk space of a node's state.
func Size(n *kvpb.StatusResponse) int64 { return int64(max(n.StateBytes, emptyBytes)) }

// SizeInUse is about the Size after a defragmentation.
func SizeInUse(n *kvpb.StatusResponse) int64 {
	return max(Size(n)-int64(n.ReclaimableBytes), emptyBytes)
}

// Quota returns the Size at which a node refuses writes. That is the size at which the disk has only --min-free-bytes left, or
// --quota-bytes if that is smaller.
func Quota(n *kvpb.StatusResponse) int64 {
	quota := uint64(Size(n)) + n.FreeBytes - min(n.FreeBytes, n.MinFreeBytes)
	if n.QuotaBytes > 0 {
		quota = min(quota, n.QuotaBytes)
	}
	return int64(quota)
}

// proposals returns the number of log entries up to an index. It ignores the high 32 bits, because the log of a restored cluster
// starts at 1<<32, which would show as billions of proposals. If a log really reaches 1<<32 entries, the result looks like a
// counter that was reset.
func proposals(index uint64) int64 { return int64(index % (1 << 32)) }

// Gauges returns etcd's metrics that can be read from a member's status. They are omitted while status returns nil.
func Gauges[S any](status func(S) *kvpb.StatusResponse) []monitor.Family[S] {
	gauge := func(name, help string, read func(*kvpb.StatusResponse) int64) monitor.Family[S] {
		return monitor.Gauges(name, help, nil, func(s S, add func(float64, ...string)) {
			if n := status(s); n != nil {
				add(float64(read(n)))
			}
		})
	}
	return []monitor.Family[S]{
		gauge("etcd_server_proposals_committed_total", "The total number of consensus proposals committed.",
			func(n *kvpb.StatusResponse) int64 { return proposals(n.CommitIndex) }),
		gauge("etcd_server_proposals_applied_total", "The total number of consensus proposals applied.",
			func(n *kvpb.StatusResponse) int64 { return proposals(n.AppliedIndex) }),
		gauge("etcd_server_quota_backend_bytes", "Current backend storage quota size in bytes.", Quota),
		gauge("etcd_mvcc_db_total_size_in_bytes", "Total size of the underlying database physically allocated in bytes.", Size),
		gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Total size of the underlying database logically in use in bytes.", Size),
		gauge("etcd_debugging_mvcc_current_revision", "The current revision of store.", (*kvpb.StatusResponse).GetRevision),
		gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction in store.", (*kvpb.StatusResponse).GetCompacted),
	}
}
