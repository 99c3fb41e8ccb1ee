package dedup

import (
	"strings"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
)

// A relay adds a message id to a write that has none, so that it can repeat the write at a new leader. It needs that id for seconds,
// whereas a client may rely on its own id for minutes. So from capability.ShortLivedIDs on, added ids have a window of their own, in
// which each new id evicts the oldest ones. A relay's repeat has a floor in that window, and is refused if its id may be gone.

// FirstAdded is the number of the first id in the window of added ids. The rows of both windows have the same prefix, and their
// numbers keep them apart.
const FirstAdded = 1 << 62

// IsAdded reports whether a message id belongs in the window of added ids.
func IsAdded(msgID string, r *command.Roster) bool {
	return strings.HasPrefix(msgID, command.AddedIDPrefix) && capability.ShortLivedIDs.In(r)
}

// ForAdded returns the limits of the window of added ids, which has half the size and does not grow.
func (l Limits) ForAdded() Limits {
	l.IDs, l.Bytes, l.Growth = max(l.IDs/2, 2), l.Bytes/2, 0
	return l
}
