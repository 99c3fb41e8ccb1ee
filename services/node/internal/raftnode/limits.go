package raftnode

import (
	"time"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/system/resources"
)

const (
	// probeEvery is how often a node whose state is behind the leader's checks whether it has caught up.
	probeEvery = 500 * time.Millisecond
	// proposedBytesMax bounds the commands that wait for the consensus goroutine.
	proposedBytesMax = 64 << 20
	// leadsMax bounds the requests of OnLeader that wait for the consensus goroutine.
	leadsMax = 16_384

	// These are the numbers of workers that serve reads. There is one group of workers for each priority, and one for expensive
	// reads, which scan many keys.
	bulkReaders      = 8
	lightReaders     = 8
	urgentReaders    = 2
	expensiveReaders = 4
	readersCount     = bulkReaders + lightReaders + urgentReaders + expensiveReaders
	// For each priority, readersQueueMax batches of up to readBatchMax reads may wait for a worker. A single sender may have
	// expensiveQueueShare expensive reads waiting.
	readersQueueMax     = 4096
	readBatchMax        = 16
	expensiveQueueShare = 1024

	// leaderPoll is how often a node that has received a snapshot checks whether an election has ended.
	leaderPoll = 50 * time.Millisecond

	// checkpointBytes is the size of the applied entries after which a checkpoint is due.
	checkpointBytes = 16 << 20
)

// scarceWindowBytes bounds the entries in flight to a follower, and those that wait to be applied, on hosts with little memory.
const scarceWindowBytes = 3 << 20

func tuning(scale timing.Scale) replica.Tuning {
	t := replica.Tuning{Timing: scale}
	if resources.MemoryIsScarce() {
		t.InflightBytes, t.ApplyBytes = scarceWindowBytes, scarceWindowBytes
	}
	return t
}
