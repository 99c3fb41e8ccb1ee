package raftnode

import (
	"sync/atomic"
	"time"
)

const (
	// A spike takes at least spikeMin, and spikeFactor times the average of about spikeWindow steps. So
	// a slow disk or a steady heavy load has none.
	spikeMin    = 20 * time.Millisecond
	spikeFactor = 4
	spikeWindow = 128
	// The writes that queued up in a spike get recoveryFactor times its duration, up to recoveryMax.
	recoveryFactor = 4
	recoveryMax    = time.Second
)

// spikes detects latency spikes among the steps of one goroutine.
type spikes struct {
	average   time.Duration
	recovered atomic.Int64 // on the node's clock
}

func (s *spikes) observe(began, ended int64) {
	took := time.Duration(ended - began)
	if took >= max(spikeMin, spikeFactor*s.average) {
		s.recovered.Store(max(s.recovered.Load(), ended+int64(min(recoveryFactor*took, recoveryMax))))
	}
	s.average += (took - s.average) / spikeWindow
}

// Backoff returns how long background work should wait, so that writes recover from a latency spike
// of the log or the applier. It is at most a second.
func (n *Node) Backoff() time.Duration {
	return time.Duration(max(max(n.appender.spikes.recovered.Load(), n.applier.spikes.recovered.Load())-n.Now(), 0))
}
