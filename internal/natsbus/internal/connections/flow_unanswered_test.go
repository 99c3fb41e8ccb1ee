package connections

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

func TestTurnEndsWithItsReplyTimeoutOrConnection(t *testing.T) {
	var u unansweredRequests
	now, turns, delivered := time.Now(), fair.NewUploads(100), int64(7)
	conn := &replies{delivered: func() int64 { return delivered }}
	for i := range 4 {
		u.requests = append(u.requests, largeRequest{conn, delivered, turns.TryBegin(fair.Named("a"), 1), now.Add(time.Duration(i + 1))})
	}
	expect := func(after string, want int) {
		t.Helper()
		if u.poll(now); len(u.requests) != want {
			t.Fatalf("%d turns after %s, want %d", len(u.requests), after, want)
		}
	}
	expect("earlier messages", 4)
	delivered++
	expect("one reply", 3)
	now = now.Add(2)
	expect("one timeout", 2)
	conn.closed.Store(true)
	expect("the end of the connection", 0)
}

func TestPipelineKeepsOneTurn(t *testing.T) {
	const size = 1 << 20
	u, turns := unansweredRequests{onePerInbox: true}, fair.NewUploads(8*size)
	defer u.poll(time.Now().Add(time.Hour)) // releases what is left, which ends the polling
	inbox := &replies{delivered: func() int64 { return 0 }}
	for i := range 20 {
		turn := turns.TryBegin(fair.Named("client"), size)
		if turn == nil {
			t.Fatalf("request %d has to wait", i)
		}
		turn.Arrived(size)
		u.add(inbox, turn, 0)
	}
}
