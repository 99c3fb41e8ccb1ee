package connections

import "time"

const (
	// A connection is fast if it sends more than windowMessages per second. A fast connection is paused when more than
	// windowMessages of its messages are unanswered, and resumed when only half as many are.
	windowMessages = 4096
	// Some messages never get a reply, and must not keep their connection paused. So if a paused connection gets fewer than
	// windowMessages replies per second for the duration patience, its count of unanswered messages is reset, and it is resumed.
	windowPatience = 250 * time.Millisecond
	// If replies arrive for messages that a connection's window no longer counts as unanswered, the cluster is slow. For that
	// connection, patience then doubles and the expected rate of replies halves, up to doublingsMax times.
	doublingsMax = 4
)

// routeWindow limits the unanswered messages of a connection, and so decides when the connection is paused. Without it, the server
// would read all requests of a client that does not wait for replies. The server would queue them on the route that every client
// needs to reach the leader. With the pause, the requests wait in the client's own socket instead.
type routeWindow struct {
	unanswered int64
	full       bool
	// While the connection is paused, waited is the time since the rate of replies was last checked, and replies is the number of
	// replies in that time.
	waited  time.Duration
	replies int64
	// owed is set when forget resets the count of unanswered messages. It is the number of further late replies that would show
	// that half of those messages were answered after all.
	owed      int64
	owedFor   time.Duration // how long the connection was paused since replies to uncounted messages last arrived
	doublings int
}

// windowTraffic is what has happened on a connection since the last inspection.
type windowTraffic struct {
	elapsed       time.Duration
	sent, replies int64 // every message to the connection counts as a reply
	fast          bool  // the connection sends more than windowMessages per second
}

func fast(messages int64, in time.Duration) bool {
	return float64(messages) > windowMessages*in.Seconds()
}

// update sets w.full, which says whether the connection must be paused. It reports whether w.full may change again soon.
func (w *routeWindow) update(t windowTraffic) (soon bool) {
	w.unanswered += t.sent - t.replies
	if w.unanswered < 0 {
		w.answeredLate(-w.unanswered)
		w.unanswered = 0
	}
	if !w.full {
		w.full, w.waited, w.replies = t.fast && w.unanswered > windowMessages, 0, 0
		return t.fast
	}
	w.waited, w.replies = w.waited+t.elapsed, w.replies+t.replies
	if w.waited >= windowPatience<<w.doublings {
		if !fast(w.replies, w.waited>>w.doublings) {
			w.forget()
		}
		w.waited, w.replies = 0, 0
	}
	w.full = w.unanswered > windowMessages/2
	return !w.full || t.replies > 0
}

func (w *routeWindow) forget() {
	if w.owed == 0 {
		w.owedFor = 0
	}
	if w.owedFor += w.waited; w.owedFor > windowPatience<<doublingsMax { // even the longest wait for replies would not have been enough
		w.doublings = 0
	}
	w.owed, w.unanswered = w.unanswered/2, 0
}

func (w *routeWindow) answeredLate(replies int64) {
	if w.owed > 0 && replies >= w.owed {
		w.doublings = min(w.doublings+1, doublingsMax)
	}
	w.owed = max(w.owed-replies, 0)
}
