package recent

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// machine is a state and the newest events, as a node has them.
type machine struct {
	t *testing.T
	*mvcc.Machine
	recent *Events
}

func newMachine(t *testing.T, bytesMax int) *machine {
	m, err := mvcc.Open(memstore.New(nil).State(), 0)
	if err != nil {
		t.Fatal(err)
	}
	return &machine{t, m, New(m.Published().Revision, 0, bytesMax)}
}

func (m *machine) apply(c *command.Command) {
	m.t.Helper()
	applied, err := m.Apply([]mvcc.Entry{{Index: m.Published().Index + 1, Commands: []*command.Command{c}}})
	if err != nil || applied.Results[0][0].Err != nil {
		m.t.Fatal(err, applied.Results[0][0].Err)
	}
	m.recent.Add(applied.Events, m.Published().Revision, m.Published().Compacted)
}

func put(key, value string) *command.Command {
	return &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte(key), Value: []byte(value)}}}
}

func remove(from, to string) *command.Command {
	return &command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte(from), RangeEnd: []byte(to)}}}
}

// ask answers a poll, and tells where from.
func (m *machine) ask(r *kvpb.FeedRequest) (*kvpb.FeedResponse, Next) {
	m.t.Helper()
	p := poll(m.t, r)
	answer, next := p.Look(m.recent, true)
	if next == Read {
		var err error
		if answer, err = p.Stored(m.Published()); err != nil {
			m.t.Fatal(err)
		}
	}
	return answer, next
}

// Whatever comes from memory is what the change records say.
func TestStatesBeforeAreTheStores(t *testing.T) {
	m := newMachine(t, 8<<10)
	rng := rand.New(rand.NewPCG(1, 1))
	from := map[Next]int{}
	for i := range 3000 {
		key := fmt.Sprintf("k%02d", rng.IntN(40))
		if rng.IntN(4) > 0 {
			m.apply(put(key, fmt.Sprint(i)))
		} else {
			m.apply(remove(key, fmt.Sprintf("k%02d", 40)))
		}
		if rng.IntN(3) > 0 {
			continue // some events are learned of together, some are dropped before
		}
		now := m.Published()
		after := max(1, now.Revision-rng.Int64N(60))
		got, next := m.ask(&kvpb.FeedRequest{After: &kvpb.Position{Revision: after, Sub: rng.Int64N(3)}, PrevKv: true})
		from[next]++
		want, err := now.Events(mvcc.EventQuery{After: api.Position{Revision: after, Sub: 0}, PrevKV: true})
		if err != nil {
			t.Fatal(err)
		}
		for len(want.Events) > len(got.Events) {
			want.Events = want.Events[1:] // the sub that was asked after
		}
		for n, e := range got.Events {
			if !proto.Equal(e, want.Events[n]) {
				t.Fatalf("round %d, from %v: %v, want %v", i, next, e, want.Events[n])
			}
		}
		bytes := 0
		for e := range m.recent.window.After(api.Position{}, nil, nil) {
			bytes += keptBytes(e) + stateBytes(m.recent.before.states[e])
		}
		if m.recent.window.Bytes() != bytes || bytes > 8<<10 {
			t.Fatalf("%d bytes in memory, counted as %d", bytes, m.recent.window.Bytes())
		}
	}
	if from[Send] < 100 || from[Read] < 100 {
		t.Errorf("answers came from %v", from)
	}
}

// What is in memory is not read: the state before a creation, and after another
// event of the key.
func TestWhatStatesAreRead(t *testing.T) {
	m := newMachine(t, bytesMax)
	m.apply(put("old", "1"))
	m.recent.Reset(m.Published().Revision, 0)
	for _, c := range []struct {
		what   string
		change *command.Command
		want   Next
		before string
	}{
		{"creation", put("new", "1"), Send, ""},
		{"a put after it", put("new", "2"), Send, "1"},
		{"delete", remove("new", "new\x00"), Send, "2"},
		{"creation after a delete", put("new", "3"), Send, ""},
		{"a key of before", put("old", "2"), Read, "1"},
		{"the same again", put("old", "3"), Send, "2"},
	} {
		after := m.Published().Revision
		m.apply(c.change)
		answer, next := m.ask(&kvpb.FeedRequest{After: &kvpb.Position{Revision: after, Sub: api.End(after).Sub}, PrevKv: true})
		if next != c.want || len(answer.Events) != 1 || string(answer.Events[0].PrevKv.GetValue()) != c.before {
			t.Errorf("%s: %v %v, want %v %q", c.what, next, answer, c.want, c.before)
		}
	}
}

// A page is bounded with the states before its events, which may be much larger.
func TestPageWithStatesBeforeIsBounded(t *testing.T) {
	for _, next := range []Next{Send, Read} {
		m := newMachine(t, 1<<20)
		for i := range 10 {
			m.apply(put(fmt.Sprint("k", i), string(make([]byte, 10_000))))
		}
		if next == Read {
			m.recent.Reset(m.Published().Revision, 0)
		}
		from := m.Published().Revision
		m.apply(remove("k0", "l"))
		answer, got := m.ask(&kvpb.FeedRequest{After: &kvpb.Position{Revision: from, Sub: api.End(from).Sub}, PrevKv: true, MaxBytes: 35_000})
		if got != next || len(answer.Events) != 3 || answer.Through.Revision != from+1 || answer.Through.Sub != 2 {
			t.Errorf("%v: %d events through %v", got, len(answer.Events), answer.Through)
		}
	}
}

// Where the state before is compacted there is none, and that is no failure.
func TestStateBeforeIsCompacted(t *testing.T) {
	m := newMachine(t, bytesMax)
	m.apply(put("k", "1"))
	from := m.Published().Revision
	m.recent.Reset(from, 0)
	m.apply(put("k", "2"))
	m.apply(&command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: from + 1}}})
	answer, next := m.ask(&kvpb.FeedRequest{After: &kvpb.Position{Revision: from, Sub: api.End(from).Sub}, PrevKv: true})
	if next != Read || len(answer.Events) != 1 || answer.Events[0].PrevKv != nil {
		t.Errorf("%v %v", next, answer)
	}
}
