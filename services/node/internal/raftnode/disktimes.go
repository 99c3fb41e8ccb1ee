package raftnode

import (
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// diskTimes is a histogram with etcd's buckets for disk latency: the first ends at 1 ms, and each further bucket doubles that.
type diskTimes struct {
	mu     sync.Mutex
	count  uint64
	sum    time.Duration
	atMost [14]uint64
}

func (d *diskTimes) observe(took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.count++
	d.sum += took
	for i := range d.atMost {
		if took <= time.Millisecond<<i {
			d.atMost[i]++
		}
	}
}

func (d *diskTimes) histogram() *kvpb.Histogram {
	d.mu.Lock()
	defer d.mu.Unlock()
	h := &kvpb.Histogram{Count: d.count, SumNanos: uint64(d.sum)}
	for i, count := range d.atMost {
		h.Buckets = append(h.Buckets, &kvpb.HistogramBucket{MaxNanos: uint64(time.Millisecond) << i, Count: count})
	}
	return h
}

// DiskTimes returns the durations of durable log writes and of checkpoints since the process started.
func (n *Node) DiskTimes() (logWrites, checkpoints *kvpb.Histogram) {
	return n.opts.Metrics.logWrites.histogram(), n.opts.Metrics.checkpoints.histogram()
}
