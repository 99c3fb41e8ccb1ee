package sim

import (
	"maps"
	"strings"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// progressCheck checks what a progress message promises: all events up to its position
// were published, and so were their tails unless it skips a number. The simulated watchers
// do not depend on that, but clients of earlier releases do.
type progressCheck struct {
	last watchstate.Progress
	// owed has the subjects of tails that the replica has yet to consider, with the
	// position of their event.
	owed map[string]api.Position
}

// checkProgress takes each message that the replica publishes.
func (f *fan) checkProgress(m fanout.Message) {
	c := &f.promises
	if c.owed == nil {
		c.owed = map[string]api.Position{}
	}
	if key, ok := strings.CutPrefix(m.Subject, api.SubjectWatch); ok && m.Header[api.HeaderKey] == nil {
		l, _ := watchstate.ParseLive(m.Subject, m.Header, m.Body, 0) // watchers report errors
		c.owed[api.SubjectTailKey+key] = api.Position{Revision: l.Event.Kv.ModRevision, Sub: l.Event.Sub}
	}
	if m.Subject != api.SubjectProgress {
		return
	}
	p, _ := watchstate.ParseProgress(m.Header)
	if published := f.rules.Snapshot().Through(); p.Through.After(published) {
		f.w.fail("%s announces progress through %v, and has published through %v", f.name, p.Through, published)
	}
	before := len(c.owed)
	maps.DeleteFunc(c.owed, func(_ string, at api.Position) bool { return p.Epoch != c.last.Epoch || !at.After(p.Through) })
	if p.Epoch == c.last.Epoch && p.Sequence == c.last.Sequence+1 && len(c.owed) < before {
		f.w.fail("%s announces progress through %v without %d tails", f.name, p.Through, before-len(c.owed))
	}
	c.last = p
}
