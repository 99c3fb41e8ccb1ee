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
	for _, r := range s.refused {
		all = append(all, fmt.Sprintf("%v %s", r.Tag, api.KindOf(r.Err)))
	}
	for _, p := range s.expired {
		all = append(all, fmt.Sprintf("%v unknown", p.Tag))
	}
	s.refused, s.expired = nil, nil
	slices.Sort(all) // they have no order
	return all
}

func (s *solo) want(what string, want ...string) {
	s.t.Helper()
	if got := s.requests(); !slices.Equal(got, want) {
		s.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

// A node that does not lead refuses, so that the relay of the client keeps the order of its writes.
func TestRequestsWaitForALeader(t *testing.T) {
	s := newSolo(t, 1, 2, 3)
	s.put("a", 5000)
	s.in.Leads = append(s.in.Leads, Request{Tag: "b", Deadline: s.now + 500*millisecond})
	s.step(1)
	s.want("without a leader")
	s.put("c", 5000)
	s.follow(5)
	s.step(1)
	s.want("once node 2 leads", "a no_leader", "b no_leader", "c no_leader")
	s.put("d", 5000)
	s.step(1)
	s.want("while node 2 leads", "d no_leader")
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

// A write that was sent for another term could overtake those that its relay has repeated since.
func TestWriteIsProposedOnlyInItsTerm(t *testing.T) {
	s := newSolo(t, 1)
	s.lead()
	s.settle()
	for key, term := range map[string]uint64{"current": s.role.Term, "other": s.role.Term + 1} {
		s.put(key, 5000)
		s.in.Proposals[len(s.in.Proposals)-1].Term = term
	}
	s.settle()
	s.want("in another term", "other no_leader")
	if !slices.Contains(s.told, "answer current at revision 2") {
		t.Errorf("told %q", s.told)
	}
}

// Its relay waits for the refusal before it sends later writes to the next leader.
func TestHeldWriteIsRefusedWhenItsTermEnds(t *testing.T) {
	s := newSolo(t, 1, 2, 3)
	s.campaignOf(5)
	s.step(1)
	s.put("ordered", 5000)
	s.in.Proposals[0].Term = 5
	s.put("other", 5000)
	s.step(1)
	s.want("in its term")
	s.campaignOf(6)
	s.step(1)
	s.want("in the next term", "ordered no_leader")
}

// campaignOf has node 2 ask for votes in a term, as after a handover.
func (s *solo) campaignOf(term uint64) {
	kind, from, to := raftpb.MsgVote, uint64(2), uint64(1)
	vote := &raftpb.Message{Type: &kind, From: &from, To: &to, Term: &term, Context: []byte("CampaignTransfer")}
	s.in.Frames = append(s.in.Frames, Frame{From: from, Msgs: []*raftpb.Message{vote}})
}
