package publish

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// The history that a node's watchers may still ask for is kept until overtakenFor after its last late poll.
func TestOvertakenBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b backlog
		want := func(after time.Duration, revision int64) {
			t.Helper()
			time.Sleep(after)
			if got := b.position(); got != api.End(revision) {
				t.Errorf("the position is %v, want the end of %d", got, revision)
			}
		}
		b.advance(api.End(8))
		want(0, 8)
		b.overtake(api.End(3))
		b.advance(api.End(9))
		want(overtakenFor-1, 3)
		b.overtake(api.End(4))
		want(overtakenFor-1, 4)
		want(1, 9)
	})
}
