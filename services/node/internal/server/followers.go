package server

import (
	"time"

	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	follower "github.com/kvorum/kvorum/libs/feed"
	"github.com/kvorum/kvorum/services/node/wire"
)

// followerName returns the name under which a poll counts as that of a gateway or a backup, or the
// empty string. Any other client could use the header to keep compacted history on every node.
func (r *request) followerName(users *auth.View) string {
	name, principal := r.Msg.Header.Get(follower.HeaderFollower), r.Parsed.Principal
	switch {
	case name == "":
		return ""
	case users == nil, r.service(principal):
		return name
	case users.PermitKeys(principal, auth.Needs(&kvpb.BackupRequest{}, false)) == nil:
		return name + " of " + principal // so that a user cannot move the position of another
	}
	return ""
}

// recordFollower records the position of a client's poll, if that is a gateway or a backup.
func (s *Server) recordFollower(r *request) {
	name := r.followerName(s.Raft.State().Judge)
	if name != "" {
		after := position.Clamped(r.Parsed.Ask.(*kvpb.FeedRequest).GetAfter())
		s.Maintenance.Followers.Polled(name, after, time.Now())
	}
}

// storedEvents reads the events for a poll from the store. Only followers get compacted ones.
func (s *Server) storedEvents(r *request, p *mvcc.Published, q mvcc.EventQuery) (*mvcc.EventPage, error) {
	history := p.Events
	if r.Parsed.Operation == wire.FeedFanout || r.Own || r.followerName(p.Judge) != "" {
		history = func(q mvcc.EventQuery) (*mvcc.EventPage, error) { return s.Maintenance.History.Events(p, q) }
	}
	return s.historyIndex.Events(history, p.Compacted, p.Revision, q)
}
