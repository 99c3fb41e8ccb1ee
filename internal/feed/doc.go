// Package feed follows the committed revisions of a cluster: every event once,
// in order and without a gap. The watch fan-out and the etcd gateway use it,
// and with Public any client can.
//
// The pages that it passes to its owner continue one another: their events are
// in order and after everything passed earlier, and through never goes back. If
// a node answers otherwise, following ends with an error, because that is a
// bug. Nodes that are slow, stopped or without a leader do not end it: it asks
// another one, until its context ends.
//
// Package feedstate has the rules; this package performs them over NATS. It
// does not store its position: the owner does, and passes it again after an
// error.
package feed

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// Subjects of the bus's internal account.
const (
	// SubjectLeader is answered by the Raft leader alone; kvpb.FeedRequest.
	SubjectLeader = "feed.leader"
	// SubjectAny is answered by one of all nodes; kvpb.FeedRequest.
	SubjectAny = "feed.poll"
)

// Subjects are where a follower asks.
type Subjects struct {
	First  string // for as long as it answers
	Second string // once each time that First does not
	// Beside, if it is not 0, is how long First has for an answer before Second is
	// asked as well, and the first answer of the two is taken.
	Beside time.Duration
}

// besideAfter is less than an election takes, and longer than the pauses between
// events where there are many.
const besideAfter = 100 * time.Millisecond

var (
	// Public is for every client of a cluster. The leader has events first, some
	// milliseconds before others hear that they are committed. The node that the
	// client is connected to goes on when the leader dies, and when it dies itself the
	// connection tells at once, if it has nats.ReconnectBufSize(-1) as those of
	// client.Connect have.
	Public = Subjects{First: api.SubjectFeedLeader, Second: api.SubjectFeed, Beside: besideAfter}
	// Internal is for the watch fan-out, on the internal account. It is connected
	// to no node, and the leader has events first.
	Internal = Subjects{First: SubjectLeader, Second: SubjectAny}
)
