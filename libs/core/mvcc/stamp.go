package mvcc

import (
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// stamp says when a revision was made, by whom and why. Revisions from before cluster
// version 3 have the zero stamp.
type stamp struct {
	time   int64  // Unix time in nanoseconds
	author string // a user's name; empty without authentication, and for expiry
	note   string
}

// stampOf is the inverse of show.
func stampOf(kv *kvpb.KeyValue) stamp {
	return stamp{time: kv.GetTimeNanos(), author: kv.GetAuthor(), note: kv.GetNote()}
}

// show sets the stamp's fields of kv.
func (s *stamp) show(kv *kvpb.KeyValue) { kv.TimeNanos, kv.Author, kv.Note = s.time, s.author, s.note }

// stampFor returns the stamp of a command in an entry with the given time.
func (b *batch) stampFor(c *command.Command, time int64) stamp {
	if b.roster.GetVersion() < roster.Version3 || time <= 0 {
		return stamp{}
	}
	return stamp{time: time, author: b.judge.User(c.GetPrincipal()).GetName(), note: c.GetNote()}
}
