package fanout

import (
	"strconv"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/libs/api"
)

// tails collects which prefixes and keys have changed since the last heartbeat. It produces the heartbeat's tail messages, each
// of which announces the last position of one changed prefix or key.
type tails struct {
	max   int
	index map[changed]int // the index in dirty of each changed prefix or key
	dirty []tail
	bytes int // the total length of the subject tokens in dirty
	// full says that a limit was reached, so some changed prefix or key will get no tail message.
	full bool

	beating  bool
	draining []tail
	through  api.Position // the position that the current heartbeat announces
}

type changed struct {
	tokens string
	key    bool
}

type tail struct {
	changed
	last api.Position
}

func newTails(max int) *tails {
	return &tails{max: max, index: make(map[changed]int)}
}

// record notes a published event for each of its prefixes and for its key.
func (t *tails) record(at place, p api.Position) {
	t.set(changed{}, p)
	for i := range len(at.tokens) {
		if at.tokens[i] == '.' {
			t.set(changed{tokens: at.tokens[:i]}, p)
		}
	}
	if at.full {
		t.set(changed{at.tokens, true}, p)
	}
}

func (t *tails) set(c changed, p api.Position) {
	if i, ok := t.index[c]; ok {
		t.dirty[i].last = p
		return
	}
	if len(t.dirty) >= t.max || t.bytes >= tailsBytes {
		t.full = !mutant.Is(mutant.TailsLeftOut)
		return
	}
	t.index[c] = len(t.dirty)
	t.dirty, t.bytes = append(t.dirty, tail{c, p}), t.bytes+len(c.tokens)
}

// beat starts a heartbeat, unless one is in progress. broken reports that a prefix or key has changed since the last heartbeat
// but gets no tail message.
func (t *tails) beat(through api.Position) (broken bool) {
	if t.beating {
		return false
	}
	broken = t.full
	t.beating, t.through, t.full = true, through, false
	t.draining, t.dirty, t.bytes = t.dirty, nil, 0
	t.index = make(map[changed]int, len(t.draining))
	return broken
}

// next returns up to max tail messages of the current heartbeat, and skips those without a subscriber. done reports that no tail
// message is left, so the progress message is due.
func (t *tails) next(max int, epoch api.Epoch, interest func(subject string) bool) (list []Message, done bool) {
	for len(t.draining) > 0 && len(list) < max {
		c := t.draining[0]
		t.draining = t.draining[1:]
		if subject := c.subject(); interest(subject) {
			list = append(list, c.message(subject, epoch))
		}
	}
	return list, len(t.draining) == 0
}

func (c tail) subject() string {
	switch {
	case c.key:
		return api.SubjectTailKey + c.tokens
	case c.tokens != "":
		return api.SubjectTailUnder + c.tokens
	}
	return api.SubjectTailRoot
}

func (c tail) message(subject string, epoch api.Epoch) Message {
	return Message{Subject: subject, Header: map[string][]string{
		api.HeaderThrough: {c.last.String()},
		api.HeaderEpoch:   {epoch.String()},
	}}
}

func progressMessage(epoch api.Epoch, sequence uint64, through api.Position) Message {
	return Message{Subject: api.SubjectProgress, Header: map[string][]string{
		api.HeaderEpoch:    {epoch.String()},
		api.HeaderSequence: {strconv.FormatUint(sequence, 10)},
		api.HeaderThrough:  {through.String()},
	}}
}
