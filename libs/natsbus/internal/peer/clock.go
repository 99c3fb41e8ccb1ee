package peer

import (
	"fmt"
	"strconv"
	"time"
)

const (
	// clocksApart is the clock skew between two nodes that is reported. Only the times of revisions and logs
	// depend on clocks.
	clocksApart = 5 * time.Second
)

// ahead is by how much another clock is certainly ahead of this one, negative for
// behind, where an answer with its time came within took after a question that was
// sent at sent: it was read at some moment between the two.
func ahead(theirs, sent time.Time, took time.Duration) time.Duration {
	switch d := theirs.Sub(sent); {
	case d > took:
		return d - took
	case d < 0:
		return d
	}
	return 0
}

// compareClocks notes how far a peer's clock is off, and logs when it becomes too much
// and when it is right again.
func (b *Bus) compareClocks(p *peer, answered string, sent time.Time, took time.Duration) {
	theirs, err := strconv.ParseInt(answered, 10, 64)
	if err != nil {
		return
	}
	now := ahead(time.Unix(0, theirs), sent, took)
	before := time.Duration(p.clock.Swap(int64(now)))
	switch trouble := clockProblem(now); {
	case trouble != "" && clockProblem(before) == "":
		b.server.Log.Warn(p.name() + ": " + trouble)
	case trouble == "" && clockProblem(before) != "":
		b.server.Log.Info(p.name() + ": its clock is in sync with this node's again")
	}
}

// clockProblem says that a clock is too far ahead, or behind; empty: it is not.
func clockProblem(ahead time.Duration) string {
	side := "ahead of"
	if ahead < 0 {
		ahead, side = -ahead, "behind"
	}
	if ahead < clocksApart {
		return ""
	}
	return fmt.Sprintf("its clock is %s %s this node's: synchronize both with NTP", ahead.Round(time.Second), side)
}
