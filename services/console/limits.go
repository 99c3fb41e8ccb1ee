package console

import "time"

const (
	// pageTimeout bounds the making of a page. Nodes hold a request for up to two seconds
	// while there is no leader, so most changes of the leader pass unnoticed.
	pageTimeout = 5 * time.Second
	// undoTimeout replaces pageTimeout for an undo, which may have to restore millions of keys.
	undoTimeout = time.Hour
	// stopTimeout bounds the wait for pages under way at the end.
	stopTimeout = 2 * time.Second
	// idleTime ends a session without page loads. Automatic refreshes do not count.
	idleTime = 30 * time.Minute
	// sessionsMax bounds the connections to the cluster.
	sessionsMax = 1000
	// formBytesMax bounds a form: the largest value, as hex digits.
	formBytesMax = 8 << 20

	// entriesMax are the lines of a page that lists keys or versions.
	entriesMax = 100
	// previewsBytes are read of values for a page. Further values have no preview.
	previewsBytes = 4 << 20

	// sizesPatience bounds the measuring of the folders on a page.
	sizesPatience = 1500 * time.Millisecond
	// eventsMax changes are shown at a time, from at most rangesMax ranges that a user may read.
	eventsMax = 200
	rangesMax = 100
	// scanKeysMax and scanBytesMax bound what one search reads, in requests of scanPageBytes.
	scanKeysMax   = 20_000
	scanBytesMax  = 16 << 20
	scanPageBytes = 512 << 10
	// clientsMax users or connections are listed.
	clientsMax = 1000
	// cellLinesMax are shown of a list in a table.
	cellLinesMax = 6
	// leasesMax are looked at, and locksMax shown with as many contenders as a list has.
	leasesMax = 1000
	locksMax  = 200

	// sampleEvery is how often the cluster's state is asked for, and samplesMax how many
	// answers the curves show.
	sampleEvery = 2 * time.Second
	samplesMax  = 150
	// A verdict is reused for verdictFresh. The overview then waits verdictWait for a new one, and
	// otherwise shows one that is younger than verdictKept.
	verdictFresh = time.Second
	verdictWait  = 2 * time.Second
	verdictKept  = 10 * time.Second
	// electionWait is how long a sample without a quorum is repeated, every electionPoll.
	electionWait = 2 * time.Second
	electionPoll = 200 * time.Millisecond
)
