package fanout

// Instant is a time on the caller's monotonic clock, in nanoseconds.
type Instant int64

const (
	millisecond Instant = 1e6
	// RetryAfter is the delay before a request that no node has answered is repeated.
	RetryAfter = 50 * millisecond
	// BeatEvery is the interval of a stream's heartbeats, which consist of tail messages and a progress message.
	BeatEvery = 250 * millisecond
	// silence is how long a node waits for the next batch before it polls again.
	silence = BeatEvery + 100*millisecond
)

// These constants bound the memory and the work of a fan-out replica.
const (
	// MaxQueueEvents and MaxQueueBytes bound the events that wait to be published. They therefore also bound the largest revision
	// that is held back until it is complete. One page of the feed may exceed these bounds.
	MaxQueueEvents = 1 << 17
	MaxQueueBytes  = 32 << 20
	// MaxPrefixes bounds the prefixes and keys whose last position is known.
	MaxPrefixes = 1 << 18
	// MaxTails bounds the prefixes and keys whose last position one heartbeat announces in a tail message.
	MaxTails = 1 << 17
	// tailsBytes bounds the total size of the subjects of one heartbeat's tail messages.
	tailsBytes = 16 << 20
	// BatchMessages and BatchBytes bound a batch of messages. A batch can exceed BatchBytes by one message.
	BatchMessages = 64
	BatchBytes    = 256 << 10
	// WindowBytes is the default size of the window of recent events in memory, and WindowEvents is the maximum number of events
	// in that window.
	WindowBytes  = 64 << 20
	WindowEvents = 1 << 20
	// A revision is large if it has more than WindowEvents/largeShare events. The key ranges of the last extentsMax large
	// revisions are kept.
	extentsMax = 16
	largeShare = 128
	// BackfillRevisions is how far a Backfill reaches back from the replica's start.
	BackfillRevisions = 1 << 17
	// catchUpSteps bounds the comparisons of events with ranges in one CatchUp.
	catchUpSteps = 1 << 20
	// eventOverheadBytes is what an event takes in memory beside key and value.
	eventOverheadBytes = 256
)

// Limits bounds a Log or a Stream. A field that is zero defaults to the corresponding constant above.
type Limits struct {
	QueueEvents  int
	QueueBytes   int
	Prefixes     int
	Tails        int
	Batch        int // the number of messages in a batch
	WindowBytes  int
	WindowEvents int
}

func (l Limits) withDefaults() Limits {
	for _, d := range []struct {
		field *int
		value int
	}{
		{&l.QueueEvents, MaxQueueEvents}, {&l.QueueBytes, MaxQueueBytes}, {&l.Prefixes, MaxPrefixes},
		{&l.Tails, MaxTails}, {&l.Batch, BatchMessages}, {&l.WindowBytes, WindowBytes}, {&l.WindowEvents, WindowEvents},
	} {
		if *d.field <= 0 {
			*d.field = d.value
		}
	}
	return l
}
