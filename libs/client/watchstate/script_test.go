package watchstate_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// TestRules runs testdata/rules. A block is one watch and what happens to it,
// one thing a line. For each line the output has the position that the watch has
// reached, the revisions that it delivers and what it asks.
//
//	watch [since=REV.SUB] [key=KEY] [limit=BYTES]
//	                               a new watch; with a limit it delivers on "read" only
//	joined                         one that has everything up to 10.0 and has counted progress 1
//
//	event REV.SUB [since=REV.SUB] [more] [key=KEY]
//	tail REV.SUB
//	progress NUMBER through=REV.SUB
//	unchanged|changed since=REV.SUB through=REV.SUB
//	interrupted
//	ask                            takes the question that the next answer is for
//	answer [REV.SUB]... through=REV.SUB [more]
//	compacted REVISION
//
// The key is /a.
func TestRules(t *testing.T) {
	datadriven.RunTest(t, "testdata/rules", func(t *testing.T, d *datadriven.TestData) string {
		s := newScript(t, d.Cmd, d.CmdArgs)
		var out strings.Builder
		for line := range strings.SplitSeq(d.Input, "\n") {
			fmt.Fprintln(&out, s.do(line))
		}
		return out.String()
	})
}

type script struct {
	t     *testing.T
	state *watchstate.State
	slow  bool
	asked *watchstate.Question
}

func newScript(t *testing.T, cmd string, args []datadriven.CmdArg) *script {
	c := watchstate.Config{}
	for _, a := range args {
		switch a.Key {
		case "since":
			since := position(t, a.Vals[0])
			c.Since = &since
		case "key":
			c.Match = func(key []byte) bool { return string(key) == a.Vals[0] }
		case "limit":
			c.Limits.ReadyBytes = int(number(t, a.Vals[0]))
			c.Limits.BufferBytes = c.Limits.ReadyBytes
		}
	}
	if cmd == "joined" {
		since := api.Position{Revision: 5}
		c.Since = &since
	}
	s := &script{t: t, state: watchstate.New(c), slow: c.Limits.ReadyBytes > 0}
	if cmd == "joined" {
		s.do("progress 1 through=10.0")
		s.do("answer through=10.0")
	}
	return s
}

// do lets the thing on a line happen and tells what the watch makes of it.
func (s *script) do(line string) string {
	words := strings.Fields(line)
	var positions []string
	named := map[string]string{"since": "0.0", "through": "0.0", "key": "/a"}
	for _, w := range words[1:] {
		if name, value, ok := strings.Cut(w, "="); ok {
			named[name] = value
		} else if w != "more" {
			positions = append(positions, w)
		}
	}
	more := slices.Contains(words, "more")
	through := position(s.t, named["through"])
	var events []*kvpb.Event
	if words[0] == "event" || words[0] == "answer" {
		for _, text := range positions {
			p := position(s.t, text)
			events = append(events, &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte(named["key"]), ModRevision: p.Revision}, Sub: p.Sub})
		}
	}
	read := !s.slow
	switch words[0] {
	case "event":
		s.state.Live(watchstate.Live{Event: events[0], Since: position(s.t, named["since"]), More: more})
	case "tail":
		s.state.Tail(watchstate.Tail{Through: position(s.t, positions[0])})
	case "progress":
		s.state.Progress(watchstate.Progress{Sequence: uint64(number(s.t, positions[0])), Through: through})
	case "unchanged", "changed":
		s.state.Confirm(watchstate.Confirmation{Since: position(s.t, named["since"]), Through: through, Changed: words[0] == "changed"})
	case "interrupted":
		s.state.Interrupted()
	case "ask":
		q := s.question()
		s.asked = &q
	case "answer":
		s.state.Answer(s.question(), watchstate.Answer{Events: events, Through: through, More: more})
		s.asked = nil
	case "compacted":
		if e, ok := errors.AsType[*api.Error](s.state.Compacted(s.question(), number(s.t, positions[0]))); ok {
			return fmt.Sprintf("ends: %s %d", e.Kind, e.Compacted)
		}
		s.asked = nil
	case "read":
		read = true
	default:
		s.t.Fatalf("%q is nothing that can happen", line)
	}
	return s.reaction(read)
}

func (s *script) reaction(read bool) string {
	var delivered strings.Builder
	for read {
		r, ok := s.state.Pop()
		if !ok {
			break
		}
		fmt.Fprintf(&delivered, " %d", r.Revision)
		if len(r.Events) > 1 {
			fmt.Fprintf(&delivered, " (%d events)", len(r.Events))
		}
	}
	out := "at " + s.state.Through().String()
	if delivered.Len() > 0 {
		out += ", delivers" + delivered.String()
	}
	q, asks := s.state.Question()
	switch {
	case !asks:
		return out
	case q.Since == nil:
		out += ", asks where it begins"
	default:
		out += ", asks since " + q.Since.String()
	}
	if q.Herd {
		out += " after a while"
	}
	if q.Futile > 0 {
		out += fmt.Sprintf(", futile answers: %d", q.Futile)
	}
	return out
}

// question is the one that an answer is for.
func (s *script) question() watchstate.Question {
	if s.asked != nil {
		return *s.asked
	}
	q, ok := s.state.Question()
	if !ok {
		s.t.Fatal("an answer without a question")
	}
	return q
}

func position(t *testing.T, text string) api.Position {
	p, err := api.ParsePosition(text)
	must.OK(t, err)
	return p
}

func number(t *testing.T, text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	must.OK(t, err)
	return n
}
