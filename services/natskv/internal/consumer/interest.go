package consumer

import (
	"strings"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
)

// Interest is called when a subject gets its first subscriber on this server, or loses its last one. An ordered consumer (the
// kind behind a watch) ends when its inbox loses its subscriber. Any other push consumer pauses until its inbox has a subscriber
// again.
func (s *Set) Interest(account, subject string, present bool) {
	if inbox, wildcard := strings.CutSuffix(subject, ".*"); wildcard {
		s.replyInboxes.change(account, inbox, present)
		return
	}
	if !natsbus.ValidInbox(account, subject) {
		return
	}
	inbox := announcedInbox{Account: account, Subject: subject}
	s.mu.Lock()
	defer s.mu.Unlock()
	if present {
		s.interest.Store(inbox, true)
		s.cursors.subscribed(inbox)
	} else {
		s.interest.Delete(inbox)
	}
	c := s.byInbox[inbox]
	switch {
	case c == nil && present:
		s.resetOrphan(inbox)
	case c == nil:
	case !present && c.config.Ordered():
		s.remove(c, errUnsubscribed)
	default:
		c.bind(present)
	}
}

func (s *Set) subscribed(inbox announcedInbox) bool {
	_, ok := s.interest.Load(inbox)
	return ok
}

// resetOrphan is called for a subscribed inbox without a consumer. If the inbox belongs to a watch that has lost its consumer,
// here or on another node, resetOrphan makes the client create a new consumer. The client would otherwise wait until it has
// missed several heartbeats. s.mu is locked.
func (s *Set) resetOrphan(inbox announcedInbox) {
	w, known := s.directory.Take(inbox)
	if known {
		s.reset(w)
	}
}

// wrongSequence is a consumer sequence that no client expects.
const wrongSequence = 1 << 50

// reset makes a client replace its ordered consumer. It sends an empty entry with a wrong consumer sequence,
// which clients discard and take for a gap. A heartbeat with that sequence would not work for all clients.
func (s *Set) reset(w announcedWatch) {
	s.Stats.Resets.Add(1)
	s.Route.Send(&natsbus.Outgoing{
		Account: w.Account, Inbox: w.Subject, Subject: keymap.SubjectPrefix + w.Bucket,
		Reply: new(jsapi.Entry).AppendAck(nil, w.Bucket, w.Consumer, wrongSequence, 1),
	})
}
