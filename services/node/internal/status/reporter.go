// Package status judges a node's health, and reports it. It gives clients the node's status and diagnostics, tells health probes
// whether the node is ready, and tells Raft whether the node is fit to lead. None of that needs a quorum.
//
// When the node is partitioned, it moves its clients to other nodes (partition_detector.go). [Policies] compares the node's
// settings with those of the cluster's other programs.
package status

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/internal/maintenance"
	"github.com/kvorum/kvorum/services/node/internal/membership"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/internal/subscribers"
)

// ReporterOptions are the settings and the components that a Reporter reports on.
type ReporterOptions struct {
	Version        string
	EtcdURLs       []string // the URLs of the etcd gateway in this process
	Exposed        []string // listeners beyond loopback that require no certificate, with --allow-anonymous
	LeaderPriority uint64
	Timing         timing.Scale
	Certs          *certs.Source // nil without TLS
	OtherAPIs      bool
	Log            *slog.Logger

	IssuersDigest func() string
	LocksWaiting  func() int64
	LastBackup    func() int64 // Unix time, or 0

	Raft        *raftnode.Node
	Data        *cluster.Metadata
	Peers       *cluster.Peers
	Clients     *natsbus.ClientBus
	Members     *membership.Manager
	Maintenance *maintenance.Tasks
	Usage       limits.Members
	Policies    *Policies
	Subscribers *subscribers.Delivery
}

// Reporter gathers the status of one node. Its methods may be called from any goroutine.
type Reporter struct {
	ReporterOptions
	ctx                 context.Context
	statuses, diagnoses *wait.Queue[question] // the waiting requests; package limits bounds their number
	prober              addressProber
	partitioned         atomic.Bool
	fanOutSeen          atomic.Int64 // when there last was a route to a fan-out: Unix milliseconds, or 0
}

// question is a request that waits for a status.
type question struct {
	ask    *kvpb.StatusRequest
	answer func(*kvpb.StatusResponse, error)
}

// NewReporter returns a reporter that lives until ctx ends.
func NewReporter(ctx context.Context, o ReporterOptions) *Reporter {
	return &Reporter{ReporterOptions: o, ctx: ctx, statuses: wait.NewQueue[question](), diagnoses: wait.NewQueue[question]()}
}

// Start starts the reporter's goroutines in wg.
func (s *Reporter) Start(wg *sync.WaitGroup) {
	wg.Go(func() { s.answerTogether(s.statuses, s.gatherStatus) })
	wg.Go(func() { s.answerTogether(s.diagnoses, s.gatherDiagnostics) })
	wg.Go(func() { watchPartition(s.ctx, s.Timing, s.partitioned.Store, s.partitionView, s.Clients, s.Log) })
	wg.Go(s.warnIfOpen)
}

// Ask queues a status request. answer is later called with a status that was gathered after the call of Ask. answer must neither
// block nor change the status.
func (s *Reporter) Ask(ask *kvpb.StatusRequest, answer func(*kvpb.StatusResponse, error)) {
	queue := s.statuses
	if ask.GetDiagnostics() {
		queue = s.diagnoses
	}
	queue.Put(question{ask, answer})
}

// answerTogether gathers one status for all the requests that wait in queue, and repeats that until the node stops. So a flood of
// status requests costs the consensus goroutine at most one call per step.
func (s *Reporter) answerTogether(queue *wait.Queue[question], gather func() (*kvpb.StatusResponse, error)) {
	for all := queue.Take(s.ctx); all != nil; all = queue.Take(s.ctx) {
		resp, err := gather()
		for _, q := range all {
			own := resp
			if q.ask.GetMeasurements() && err == nil {
				own = s.withMeasurements(resp)
			}
			q.answer(own, err)
		}
	}
}
