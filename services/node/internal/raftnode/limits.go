package raftnode

import "time"

const (
	// HoldTimeout is how long a read waits for a leader and its quorum.
	HoldTimeout = 2 * time.Second
	// behindAfter is how long a confirmed read waits for the state before the
	// node counts as behind, probeEvery how often it then looks whether it
	// still is.
	behindAfter = 300 * time.Millisecond
	probeEvery  = 500 * time.Millisecond
	// proposedBytesMax bounds the commands that wait for the consensus goroutine.
	proposedBytesMax = 64 << 20
	// leadsMax bounds the requests that wait for the leader to take them.
	leadsMax = 16_384

	// readersCount is how many reads are served side by side, expensiveReaders how many
	// among them look at many keys. readersQueueMax batches of readBatchMax reads may
	// wait to begin, and expensiveQueueMax expensive ones to go on.
	readersCount      = 12
	expensiveReaders  = 4
	readersQueueMax   = 4096
	readBatchMax      = 16
	expensiveQueueMax = 1024

	// leaderPoll is how often a received snapshot looks for the end of an election.
	leaderPoll = 50 * time.Millisecond

	// checkpointBytes of applied entries make a checkpoint due.
	checkpointBytes = 16 << 20
)
