package sim

import (
	"strings"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// progressCheck checks what a progress message promises: all events up to its position
// were published, and so were their tails unless it skips a number. The simulated watchers
// do not depend on that, but the protocol promises it.
type progressCheck struct {
	last watchstate.Progress
	// owed has the subjects of the tails of the events that were sent, with the position of the last one.
	owed map[string]api.Position
	// considered has the subjects whose subscribers were looked up since the last progress.
	considered map[string]bool
}

func newProgressCheck() progressCheck {
	return progressCheck{owed: map[string]api.Position{}, considered: map[string]bool{}}
}

// checkProgress takes each message of the stream.
func (s *stream) checkProgress(m fanout.Message) {
	c, f := &s.progress, s.f
	if key, ok := strings.CutPrefix(m.Subject, api.SubjectWatch); ok && m.Header[api.HeaderKey] == nil {
		l, _ := watchstate.ParseLive(m.Subject, m.Header, m.Body, 0) // watchers report errors
		at := api.Position{Revision: l.Event.Kv.ModRevision, Sub: l.Event.Sub}
		if !at.After(c.last.Through) {
			f.w.fail("%s has announced progress through %v before the event %v", f.name, c.last.Through, at)
		}
		c.owed[api.SubjectTailKey+key] = at
	}
	if m.Subject != api.SubjectProgress {
		return
	}
	p, _ := watchstate.ParseProgress(m.Header)
	for subject, at := range c.owed {
		if at.After(p.Through) {
			continue
		}
		if !c.considered[subject] && p.Sequence == c.last.Sequence+1 {
			f.w.fail("%s announces progress through %v without all tails", f.name, p.Through)
		}
		delete(c.owed, subject)
	}
	clear(c.considered)
	c.last = p
}
