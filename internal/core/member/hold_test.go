package member

import (
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/libs/api"
)

// put makes a client's request to put a key, which may take so many milliseconds.
func (s *solo) put(key string, millis int64) {
	s.propose(key, put(key))
	p := &s.in.Proposals[len(s.in.Proposals)-1]
	p.Client, p.Deadline = true, s.now+millis*millisecond
}

// follow lets node 2 lead in a term.
func (s *solo) follow(term uint64) {
	kind, from, to := raftpb.MsgHeartbeat, uint64(2), uint64(1)
	s.in.Frames = append(s.in.Frames, Frame{From: from, Msgs: []*raftpb.Message{{Type: &kind, From: &from, To: &to, Term: &term}}})
}

// requests are what the effects told of requests since the last call.
func (s *solo) requests() []string {
	var all []string
	for _, p := range s.passes {
		all = append(all, fmt.Sprintf("%v to %d", p.Tag, p.To))
	}
	for _, r := range s.refused {
		all = append(all, fmt.Sprintf("%v %s", r.Tag, api.KindOf(r.Err)))
	}
	for _, p := range s.expired {
		all = append(all, fmt.Sprintf("%v unknown", p.Tag))
	}
	s.passes, s.refused, s.expired = nil, nil, nil
	slices.Sort(all) // they have no order
	return all
}

func (s *solo) want(what string, want ...string) {
	s.t.Helper()
	if got := s.requests(); !slices.Equal(got, want) {
		s.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

// An election is a short wait: what came before it goes to the leader.
func TestRequestsWaitForALeader(t *testing.T) {
	s := newSolo(t, 1, 2, 3)
	s.put("a", 5000)
	s.in.Leads = append(s.in.Leads, Request{Tag: "b", Deadline: s.now + 500*millisecond})
	s.step(1)
	s.want("without a leader")
	s.put("c", 5000)
	s.follow(5)
	s.step(1)
	s.want("once node 2 leads", "a to 2", "b to 2", "c to 2")
	s.put("d", 5000)
	s.step(1)
	s.want("while node 2 leads", "d to 2")
}

// The member that is elected itself carries out what waited, once.
func TestRequestsWaitForOwnElection(t *testing.T) {
	s := newSolo(t, 1)
	led := 0
	s.put("a", 5000)
	s.in.Leads = append(s.in.Leads, Request{Tag: "b", Deadline: s.now + 1e12, Lead: func(Request) { led++ }})
	s.step(1)
	s.lead()
	s.settle()
	s.want("by itself")
	if led != 1 || !slices.Contains(s.told, "answer a at revision 2") {
		t.Errorf("led %d times, told %q", led, s.told)
	}
}

// A write that arrives just as the member begins to serve does not overtake those that have waited for that.
func TestHeldWritesKeepTheirOrder(t *testing.T) {
	s := newSolo(t, 1)
	writes := 0
	for ; !s.role.Serving; writes++ {
		s.put(fmt.Sprint(writes), 5000)
		s.step(50)
		s.write()
		s.apply()
	}
	s.settle()
	for n := range writes {
		if want := fmt.Sprintf("answer %d at revision %d", n, n+2); !slices.Contains(s.told, want) {
			t.Fatalf("told %q, but not %q", s.told, want)
		}
	}
}

func TestRequestsWaitForTooLong(t *testing.T) {
	s := newSolo(t, 1, 2, 3)
	s.put("patient", 10_000)
	s.put("hasty", 500)
	s.step(1)
	if wake := s.member.Wake(); wake > s.now+500*millisecond {
		t.Errorf("the next step is due in %d ms", (wake-s.now)/millisecond)
	}
	s.step(600)
	s.want("after 0.6 s", "hasty no_leader")
	s.step(1400)
	s.want("after 2 s", "patient no_leader")
}

func TestTooManyWaitForALeader(t *testing.T) {
	s := newSolo(t, 1, 2, 3)
	large := Request{Tag: "large", Deadline: s.now + 1e12, Bytes: heldBytesMax/2 + 1}
	s.in.Leads = []Request{large, large}
	s.step(1)
	s.want("too many bytes", "large overloaded")
	small := large
	small.Tag, small.Bytes = "small", 1
	s.in.Leads = slices.Repeat([]Request{small}, heldMax)
	s.step(1)
	s.want("too many", "small overloaded")
}

// A request that may have been carried out is not repeated, and one that another node
// passed on goes no further.
func TestPassedOnce(t *testing.T) {
	for outcome, want := range map[PassOutcome][]string{
		PassAnswered:  nil,
		PassUnreached: {"a no_leader"},
		PassSilent:    {"a unknown"},
		PassMoved:     {"a unavailable"},
	} {
		s := newSolo(t, 1, 2, 3)
		s.follow(5)
		s.put("a", 5000)
		s.step(1)
		p := s.passes[0]
		s.want("passed on", "a to 2")
		s.in.Calls = append(s.in.Calls, func() { s.member.Passed(p, outcome) })
		s.step(1)
		s.want(fmt.Sprintf("outcome %d", outcome), want...)
	}
	s := newSolo(t, 1, 2, 3)
	s.follow(5)
	s.put("a", 5000)
	s.in.Proposals[0].Passed = true
	s.step(1)
	s.want("from another node", "a no_leader")
}

// Requests that may wait at the leader leave room for the others.
func TestTooManyPassedOn(t *testing.T) {
	s := newSolo(t, 1, 2, 3)
	s.follow(5)
	s.step(1)
	r := Request{Tag: "long", Deadline: s.now + 60_000*millisecond}
	s.in.Leads = slices.Repeat([]Request{r}, waitsPassedMax+1)
	s.step(1)
	first := s.passes[0]
	if got := s.requests(); len(got) != waitsPassedMax+1 || got[0] != "long overloaded" || got[1] != "long to 2" {
		t.Errorf("%d told, the first %q", len(got), got[:2])
	}
	s.put("short", 1000)
	s.step(1)
	s.want("beside them", "short to 2")
	s.in.Calls = append(s.in.Calls, func() { s.member.Passed(first, PassAnswered) })
	s.in.Leads = []Request{r}
	s.step(1)
	s.want("after one was answered", "long to 2")
}
