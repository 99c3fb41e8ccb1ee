package raftnode

import (
	"time"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/system/hostmem"
	"github.com/kvorum/kvorum/libs/core/replica"
)

const (
	// probeEvery is how often a node that is behind checks whether it still is.
	probeEvery = 500 * time.Millisecond
	// proposedBytesMax bounds the commands that wait for the consensus goroutine.
	proposedBytesMax = 64 << 20
	// leadsMax bounds the requests that wait for the leader to take them.
	leadsMax = 16_384

	// The workers that serve reads: of each priority, and of reads that look at many keys.
	bulkReaders      = 8
	lightReaders     = 8
	urgentReaders    = 2
	expensiveReaders = 4
	readersCount     = bulkReaders + lightReaders + urgentReaders + expensiveReaders
	// readersQueueMax batches of readBatchMax reads of each priority may wait to begin, and
	// expensiveQueueShare expensive reads of a single sender to go on.
	readersQueueMax     = 4096
	readBatchMax        = 16
	expensiveQueueShare = 1024

	// leaderPoll is how often a received snapshot looks for the end of an election.
	leaderPoll = 50 * time.Millisecond

	// checkpointBytes of applied entries make a checkpoint due.
	checkpointBytes = 16 << 20
)

// scarceWindowBytes bounds the entries on their way to a follower, and to the state machine, where memory is scarce.
const scarceWindowBytes = 3 << 20

func tuning(scale timing.Scale) replica.Tuning {
	t := replica.Tuning{Timing: scale}
	if hostmem.Scarce() {
		t.InflightBytes, t.ApplyBytes = scarceWindowBytes, scarceWindowBytes
	}
	return t
}
