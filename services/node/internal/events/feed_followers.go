package events

import (
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// followerName returns the name under which the nodes track a poll's sender and keep compacted history for it, or "" if they do
// not. With authentication enabled, an ordinary client is tracked only if it has the permission to take backups. Otherwise any
// client could make every node keep compacted history, just by sending a name with its polls.
func (r Poll) followerName(users *auth.View) string {
	name, principal := r.Follower, r.Principal
	switch {
	case name == "":
		return ""
	case users == nil, r.Class != ClientPoll:
		return name
	case users.PermitKeys(principal, auth.Needs(&kvpb.BackupRequest{}, false)) == nil:
		return name + " of " + principal // so that one user cannot move another user's position
	}
	return ""
}

// follows reports whether a poll's sender follows the store: it is a fan-out, the node itself, or has a followerName. Neither a
// compaction nor a purge may stop it, because watches and backups depend on it.
func (r Poll) follows(users *auth.View) bool {
	return r.Class == FanOutPoll || r.Own || r.followerName(users) != ""
}

// RecordPosition records how far a poll's sender has read, if that is a fan-out, a gateway or a backup.
func (f *Feed) RecordPosition(r Poll) {
	if name := r.followerName(f.State().Judge); name != "" {
		f.Polled(name, position.Clamped(r.Ask.GetAfter()), time.Now())
	}
}
