package health

import "time"

const (
	// sampleEvery is how often the cluster's status is sampled, and SamplesMax how many samples the graphs show.
	sampleEvery = 2 * time.Second
	SamplesMax  = 150
	// A verdict on the cluster's health is reused for verdictFresh. After that, the overview waits up to verdictWait for a new
	// verdict. If none arrives, it shows the last one, unless that is older than verdictKept, or a member
	// has failed or recovered since.
	verdictFresh = time.Second
	verdictWait  = 2 * time.Second
	verdictKept  = 10 * time.Second
	// If a sample of the cluster's status shows no quorum, the sample is repeated every electionPoll, for up to electionWait.
	electionWait = 2 * time.Second
	electionPoll = 200 * time.Millisecond
)
