package hub

import (
	"time"

	"github.com/kvorum/kvorum/internal/system/resources"
)

const (
	// windowBytes bounds the recent events that late watches catch up from, until demandLasts after a
	// watch was last behind or lost its stream. At other times windowBytesMin does.
	windowBytes    = 16 << 20
	windowBytesMin = 1 << 20
	demandLasts    = 10 * time.Second
	// summariesBytes bounds the keys of the events that have left the window. Each summary counts as
	// at least summaryBytesMin, which bounds how many a late watch searches.
	summariesBytes  = 1 << 20
	summaryBytesMin = 4 << 10
	// queuesBytes is what the queues of all streams may hold together, each a
	// like share but at least queueBytesMin and at most queueBytesMax. A stream
	// past its share has its watches fall behind.
	queuesBytes   = 256 << 20
	queueBytesMin = 64 << 10
	queueBytesMax = 4 << 20
	// queuedMin, and queuedEach for each watch of a stream, bound the messages that
	// wait for a client. A late watch gets in one message what else would be many:
	// that is how a client that is a little slower than the store keeps up.
	queuedMin  = 32
	queuedEach = 2
	// requestsMax is how many messages may wait for a client before it is not
	// heard any more.
	requestsMax = 1024
	// pageBytes is about how much a late watch is given at once.
	pageBytes = 1 << 20
	// revisionBytes is about the largest revision that is kept as events, and gathersMax how many
	// watches gather one from several pages at once. See large.go for larger ones.
	revisionBytes = 2 << 20
	gathersMax    = 16
	// largeBytes bounds the encodings of all larger revisions in memory. A watch waits up to
	// largePatience for the clients of others to take theirs.
	largeBytes    = 128 << 20
	largePatience = 10 * time.Second
	// handoutsMax is how many of them are kept for others.
	handoutsMax = 32
	// messageBytes is what a message takes besides its events.
	messageBytes = 128
	// readsMax bounds the questions for history that are under way at once.
	readsMax = 32
	// readWaitMillis is how long a node that is behind may wait for the events.
	readWaitMillis = 100
	// idleAfter is how long the store is followed when nobody watches any more.
	idleAfter = 10 * time.Second
	// pauseMin and pauseMax bound the pauses after the store did not answer.
	pauseMin = 10 * time.Millisecond
	pauseMax = time.Second
)

// bounds are the limits that depend on the process's memory. Lower ones only make late watches slower.
type bounds struct{ window, queues, reads int }

func newBounds() bounds {
	divisor := 1
	if resources.MemoryIsScarce() {
		divisor = 16
	}
	return bounds{window: max(windowBytes/divisor, 2*windowBytesMin), queues: queuesBytes / divisor, reads: readsMax / divisor}
}
