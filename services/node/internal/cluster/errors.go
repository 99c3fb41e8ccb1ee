package cluster

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/svc"
)

var (
	// ErrDiverged means that the node's state differs from the state of a majority.
	ErrDiverged = errors.New("the state differs from that of a majority")
	// ErrRolledBack means that the data is an older copy, without writes that the node acknowledged.
	ErrRolledBack = errors.New("the data is an older copy of this node's own: it was put back, or lost what was written last")
	// ErrForgotten means that a majority of the members has lost committed entries, and has continued without them. Its text is
	// stored on disk and matched by IsForgotten: it must never change.
	ErrForgotten = errors.New("this node has applied more than the leader has: the others have lost committed writes, or this node's data is of another past")
	// ErrRemoved means that the node is no longer a member.
	ErrRemoved = svc.Final(errors.New("this node was removed from the cluster: to join it again, start it with an empty data directory"))
)

// ReasonEmpty is recorded by a node that rebuilds because it lost its disk.
const ReasonEmpty = "its disk was empty, and the cluster knew it with data"

// Damaged wraps a checksum error as the reason for which a node stops.
func Damaged(err error) error { return fmt.Errorf("its data is damaged: %w", err) }

// IsDamage reports whether an error means permanent corruption, which the next start would find too.
func IsDamage(err error) bool {
	return errors.Is(err, store.ErrCorrupt) || errors.Is(err, ErrDiverged) || errors.Is(err, ErrRolledBack) || errors.Is(err, ErrForgotten)
}

// IsForgotten reports whether the reason that was recorded for corrupt data is ErrForgotten. It compares the text, because only
// the text is stored on disk.
func IsForgotten(reason string) bool { return strings.Contains(reason, ErrForgotten.Error()) }

// IsDiskError reports whether an error is a failed read or write. Acknowledged data may be intact, so a later start may open the
// data directory. This process must not reopen it: the kernel reports a failed flush once, and then treats the pages as written.
func IsDiskError(err error) bool { return badgerstore.IsDiskError(err) }

// FailOnStorageError stops the node by calling fail if err means corrupt data, a failed disk, or a store that takes no more
// writes. It reports whether it called fail. Code that would otherwise log an error and retry calls FailOnStorageError first.
func FailOnStorageError(err error, fail func(error)) bool {
	switch {
	case errors.Is(err, store.ErrCorrupt):
		fail(Damaged(err))
	case IsDiskError(err), errors.Is(err, badgerstore.ErrFailed):
		fail(err)
	default:
		return false
	}
	return true
}
