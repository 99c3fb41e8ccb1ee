package events

import (
	"bytes"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A watch that resumes gets a purged value for purgeDelay, and never after purgeDeadline.
const (
	purgeDelay    = 45 * time.Second
	purgeDeadline = 50 * time.Second
)

// wait lets time pass, and commits an empty entry.
func (m *model) wait() {
	d := pick(m, 20*time.Second, time.Minute)
	m.tell("%v pass", d)
	m.waited += d
	m.commit()
}

// recordPurge notes the time for the puts whose values a command has purged: those that had been replaced or deleted by then.
func (m *model) recordPurge(c *command.Command, res mvcc.Result) {
	var keys keyspace.Range
	switch {
	case res.Err != nil:
		return
	case c.GetPurge() != nil:
		keys = keyspace.Of(c.GetPurge().GetKey(), c.GetPurge().GetRangeEnd())
	case c.GetBucketPurge() != nil:
		keys = keyspace.Prefix([]byte("/b/"))
	case c.GetBucketWrite().GetOperation() == kvpb.BucketWriteRequest_PURGE:
		keys = keyspace.Of(c.GetBucketWrite().GetKey(), nil)
	default:
		return
	}
	for i, put := range m.events {
		if _, purged := m.purgedAt[put]; purged || put.GetType() != kvpb.Event_PUT || !keys.Contains(put.GetKv().GetKey()) {
			continue
		}
		for _, later := range m.events[i+1:] {
			if later.GetKv().GetModRevision() <= res.Revision && bytes.Equal(later.GetKv().GetKey(), put.GetKv().GetKey()) {
				m.purgedAt[put] = m.state().Time
			}
		}
	}
}

// purgedFor returns how long ago the value of an event was purged, or 0.
func (m *model) purgedFor(e *kvpb.Event) time.Duration {
	if at, purged := m.purgedAt[e]; purged {
		return time.Duration(m.state().Time - at)
	}
	return 0
}
