package node

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// requestTimeout is how long a client waits for an answer if it does not say: a
	// write that was proposed then has an unknown outcome. It is the most for writes;
	// readTimeoutMax is for reads.
	requestTimeout = 4 * time.Second
	readTimeoutMax = api.MaxWaitMillis * time.Millisecond
	// holdTimeout is how long a read waits for a leader and its quorum.
	holdTimeout = 2 * time.Second
	// behindAfter is how long a confirmed read waits for the state before the
	// node counts as behind, probeEvery how often it then looks whether it
	// still is.
	behindAfter = 300 * time.Millisecond
	probeEvery  = 500 * time.Millisecond
	// proposedBytesMax bounds the commands that wait for the consensus goroutine.
	proposedBytesMax = 64 << 20
	// leadsMax bounds the requests that wait for the leader to take them.
	leadsMax = 16_384

	// lockEventsMax bounds the changes of contenders that wait to be looked at.
	lockEventsMax = 100_000

	// subscriptionPendingMax* bound what waits in a subscription for its
	// handler; past them nats.go drops, and the client's timeout is the answer.
	subscriptionPendingMessages = 65_536
	subscriptionPendingBytes    = 64 << 20

	// readersCount is how many reads are served side by side, dearReaders how many
	// among them look at many keys. readersQueueMax batches of readBatchMax reads may
	// wait to begin, and dearQueueMax dear ones to go on.
	readersCount    = 12
	dearReaders     = 4
	readersQueueMax = 4096
	readBatchMax    = 16
	dearQueueMax    = 1024

	// recentBytesMax bounds the events kept in memory for the feed.
	recentBytesMax = 8 << 20
	// heededPause is between two looks of a poll for events that have a subscriber:
	// under load most of them have none.
	heededPause = 5 * time.Millisecond
	// pollsMax bounds the polls of clients that wait, and again those of fan-outs.
	pollsMax = 1024

	// checkpointEvery and checkpointBytes say when the state is made durable.
	checkpointEvery = 2 * time.Second
	checkpointBytes = 16 << 20
	// lookEvery is how often the disk's space and the reads that wait are looked
	// at, together, so that an idle node is woken once for both.
	lookEvery = 250 * time.Millisecond
	// keepEntries, or keepEntryBytes of them, are kept in every node's log behind
	// the checkpoint: a start reads them all.
	keepEntries    = 10_000
	keepEntryBytes = 32 << 20

	// gcPercent has the garbage collector run three times as often as it would, unless
	// the environment sets GOGC. It costs little: most of what a node keeps are large
	// pieces without pointers, which the collector passes by.
	gcPercent = 30
	// gcPercentBusy is the most under load: see collector.
	gcPercentBusy = 200
	// A node that was asked for nothing for quietLooks gives memory back, if it is
	// surplusBytes or more, and again after as many: the store may still be at work.
	quietLooks   = 4
	surplusBytes = 16 << 20

	// stopTimeout bounds an orderly stop. A node that stops goes on answering
	// until nothing has come for quietFor, for lingerMax at most.
	stopTimeout = 5 * time.Second
	quietFor    = 50 * time.Millisecond
	lingerMax   = time.Second
	// gatewayMax is how long it waits for the calls of etcd's clients.
	gatewayMax = 3 * time.Second
)
