package console

import "time"

const (
	// pageTimeout bounds the time to produce a page. Nodes hold a request for up to two seconds while there is no leader, so most
	// elections go unnoticed.
	pageTimeout = 5 * time.Second
	// undoTimeout replaces pageTimeout for an undo, which may have to restore millions of keys.
	undoTimeout = time.Hour
	// stopTimeout bounds the wait for requests in progress at shutdown.
	stopTimeout = 2 * time.Second
	// idleTime ends a session without page loads. Automatic refreshes do not count.
	idleTime = 30 * time.Minute
	// sessionsMax bounds the sessions, each of which has a connection to the cluster.
	sessionsMax = 1000
	// formBytesMax bounds a form: the largest value, as hex digits.
	formBytesMax = 8 << 20

	// entriesMax bounds the rows of a page that lists keys or versions.
	entriesMax = 100
	// previewsBytes bounds the values that are read for a page. Further values have no preview.
	previewsBytes = 4 << 20

	// sizesPatience bounds the time for measuring the sizes of the folders on a page.
	sizesPatience = 1500 * time.Millisecond
	// eventsMax bounds the changes on a page. rangesMax bounds the key ranges from which they are collected, for a user who may
	// read only some ranges.
	eventsMax = 200
	rangesMax = 100
	// scanKeysMax and scanBytesMax bound what one search reads, in requests of scanPageBytes.
	scanKeysMax   = 20_000
	scanBytesMax  = 16 << 20
	scanPageBytes = 512 << 10
	// clientsMax bounds the users or connections in a list.
	clientsMax = 1000
	// cellLinesMax bounds the lines of a list in a table cell.
	cellLinesMax = 6
	// leasesMax bounds the leases that a page reads, and locksMax the locks that it shows, each with up to entriesMax contenders.
	leasesMax = 1000
	locksMax  = 200

	// sampleEvery is how often the cluster's status is sampled, and samplesMax how many samples the graphs show.
	sampleEvery = 2 * time.Second
	samplesMax  = 150
	// A verdict on the cluster's health is reused for verdictFresh. After that, the overview waits up to verdictWait for a new
	// verdict. If none arrives, it shows the last one, unless that is older than verdictKept.
	verdictFresh = time.Second
	verdictWait  = 2 * time.Second
	verdictKept  = 10 * time.Second
	// If a sample of the cluster's status shows no quorum, the sample is repeated every electionPoll, for up to electionWait.
	electionWait = 2 * time.Second
	electionPoll = 200 * time.Millisecond
)
