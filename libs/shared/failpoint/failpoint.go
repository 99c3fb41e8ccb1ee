// Package failpoint lets a test stop a goroutine at a named place, and so force an order of events that
// is otherwise rare. Without the build tag failpoints, Reach is empty and the compiler removes its calls.
//
// A failpoint applies to the whole process, so a test that holds one must not be parallel.
package failpoint

// Point is a place at which the code calls Reach.
type Point string

// The failpoints in the Go client.
const (
	LockWatchReturned Point = "the watch of a held lock's key has returned"
	LockGuardEnded    Point = "the goroutine that watches a held lock has ended"
	LockReleased      Point = "the release of a lock is answered, and not yet recorded"
	CatchUpAnswered   Point = "a watch's request for the history is answered, and not yet applied"
)

// The failpoints in a node.
const (
	BeforeLockWait Point = "a request for a lock is committed, and does not yet wait"
	AfterLockWait  Point = "a request for a lock has begun to wait"
	LockWaitFailed Point = "the wait for a lock has failed before its time was over"
	EndOfReplay    Point = "a starting node has admitted clients, and does not yet answer reads"
)
