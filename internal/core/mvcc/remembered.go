package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/dedup"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// These constants describe the deduplication window, which remembers the message ids of recent commands. They are exported for
// the code that proposes commands.
const (
	// IDRoomMax is the value of Published.IDRoom while no message id is remembered. IDBytesMin is the least number of bytes that
	// one remembered id takes.
	IDRoomMax  = dedup.RoomMax
	IDBytesMin = dedup.IDBytesMin
)

// ErrFloorExpired refuses a write whose message id may have been evicted from the deduplication window. Its kind tells clients of
// every release that the outcome is unknown: this attempt has no effect, but an earlier attempt of the same write may have been
// applied.
var ErrFloorExpired = api.Errorf(api.KindTimeout, "the write arrived so late that the store cannot tell whether it has applied it before: read the keys that it writes before you send it again")

// OldestFloor returns the lowest id floor, other than 0 for unknown, that CoversFloor accepts. Remembered message ids are
// numbered in order, and a command's id floor (command.Command.IdFloor) is the number from which on the ids must still be
// remembered to detect a duplicate. A floor counts the ids from 1, whereas NextID counts them from 0.
func (p *Published) OldestFloor() uint64 { return p.ids.Tail + 1 }

// CoversFloor reports whether the deduplication window still has every message id from an id floor on (see OldestFloor). It
// accepts the floor 0, which means unknown, and refuses a floor beyond the next id.
func (p *Published) CoversFloor(floor uint64) bool { return p.ids.Covers(floor) }

// ScaleWindow sets how many message ids the deduplication window holds, so that simulations can use a small window. The size
// affects the results of log entries, so every Machine of the cluster needs the same size, each time it is opened and before it
// applies anything.
func (m *Machine) ScaleWindow(ids int) {
	l := m.limits.dedup
	l.IDs = ids
	m.dedup.SetLimits(l)
	m.added.SetLimits(l.ForAdded())
}

// AddedID returns the message id that a relay gives a write without one, from a text that no other write has. floor is the
// command.Command.AddedIdFloor for a repeat of that write, or 0 if the cluster's version has none.
func (p *Published) AddedID(unique string) (id string, floor uint64) {
	if !capability.ShortLivedIDs.In(p.Roster) {
		return unique, 0
	}
	return command.AddedIDPrefix + unique, p.nextAdded + 1
}

// TakesIDRoom reports whether a message id counts against IDRoom.
func (p *Published) TakesIDRoom(msgID string) bool {
	return msgID != "" && !dedup.IsAdded(msgID, p.Roster)
}

// NextID returns the sequence number that the next message id will get in the deduplication window.
func (p *Published) NextID() uint64 { return p.ids.Head }

// IDRoom returns how many bytes the deduplication window has left for new message ids, before writes are refused.
func (p *Published) IDRoom() int64 { return p.ids.Room(p.Roster) }

// ForgetIDs returns the command that evicts the message ids with numbers below before, or nil if that is not worth a log entry
// yet.
func (p *Published) ForgetIDs(before uint64) *command.Command {
	if !p.ids.ShouldForget(before, p.Roster) {
		return nil
	}
	return &command.Command{Op: &command.Command_Tick{Tick: &command.Tick{ForgetIdsBefore: before}}}
}

// Recall returns the remembered result of a command whose message id has been applied before. It changes nothing, and must not
// run concurrently with Apply.
func (m *Machine) Recall(c *command.Command) (Result, bool, error) {
	view, err := m.st.Read(store.EndOf(m.meta.Index))
	if err != nil {
		return Result{}, false, err
	}
	defer view.Close()
	ids := m.dedup
	if dedup.IsAdded(c.MsgId, m.roster) {
		ids = m.added
	}
	old, found, err := ids.Recall(view, ids.Hash(c.MsgId), c, dedup.MatchesAnonymous(m.auth, m.roster))
	res := Result(old)
	if found && !res.Duplicate {
		res.fail(res.Err, m.meta.Revision)
	}
	return res, found, err
}
