package polls

import (
	"time"

	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// followerName returns the name under which a poll's sender is tracked as a follower, or "" if it is not one. With authentication
// enabled, a client needs the permission to take backups. Otherwise any client could use the header to keep compacted history on
// every node.
func (r Poll) followerName(users *auth.View) string {
	name, principal := r.Follower, r.Principal
	switch {
	case name == "":
		return ""
	case users == nil, r.Class != Client:
		return name
	case users.PermitKeys(principal, auth.Needs(&kvpb.BackupRequest{}, false)) == nil:
		return name + " of " + principal // so that one user cannot move another user's position
	}
	return ""
}

// RecordPosition records how far a poll's sender has read, if that is a fan-out, a gateway or a backup.
func (f *Feed) RecordPosition(r Poll) {
	if name := r.followerName(f.State().Judge); name != "" {
		f.Polled(name, position.Clamped(r.Ask.GetAfter()), time.Now())
	}
}

// stored reads the events for a poll from the store. Only followers get compacted ones.
func (f *Feed) stored(r Poll, p *mvcc.Published, q mvcc.EventQuery) (*mvcc.EventPage, error) {
	history := p.Events
	if r.Class == FanOut || r.Own || r.followerName(p.Judge) != "" {
		history = func(q mvcc.EventQuery) (*mvcc.EventPage, error) { return f.Compacted(p, q) }
	}
	return f.index.Events(history, p.Compacted, p.Revision, q)
}
