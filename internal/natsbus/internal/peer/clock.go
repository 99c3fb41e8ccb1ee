package peer

import (
	"fmt"
	"strconv"
	"time"
)

const (
	// clocksApart is the clock skew between two nodes from which a warning is logged. Only the timestamps of revisions and of log
	// messages depend on clocks.
	clocksApart = 5 * time.Second
)

// ahead returns the minimum amount by which another node's clock is ahead of this node's; the result is negative if the other
// clock is behind. The arguments describe one request: when it was sent, how long it took, and the other node's time in the reply
// (theirs). The other node read its clock at some moment during the request.
func ahead(theirs, sent time.Time, took time.Duration) time.Duration {
	switch d := theirs.Sub(sent); {
	case d > took:
		return d - took
	case d < 0:
		return d
	}
	return 0
}

// compareClocks records a peer's clock skew, and logs when it reaches clocksApart and when it falls below again.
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

// clockProblem describes a clock skew of at least clocksApart. It returns "" for a smaller skew.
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
