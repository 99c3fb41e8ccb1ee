package mvcc

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	modelWindow    = 8
	modelLeaseKeys = 3
	// modelLargeLeaseKeys is the limit from cluster version 7 on.
	modelLargeLeaseKeys = 6
)

// keptState keeps what it is given, as a store may.
type keptState struct {
	store.State
	given, copies []store.Mutation
}

func (s *keptState) Write(muts []store.Mutation) error {
	for _, m := range muts {
		s.given = append(s.given, m)
		m.Key, m.Value = bytes.Clone(m.Key), bytes.Clone(m.Value)
		s.copies = append(s.copies, m)
	}
	return s.State.Write(muts)
}

// unchanged: the machine has not used that memory for anything else.
func (s *keptState) unchanged(t *testing.T) {
	for i, m := range s.given {
		if was := s.copies[i]; !bytes.Equal(m.Key, was.Key) || !bytes.Equal(m.Value, was.Value) {
			t.Fatalf("what was written as %q at %d has become %q", was.Key, was.TS, m.Key)
		}
	}
}

// history is a log and what the model says of it.
type history struct {
	g       *generator
	limits  limits
	first   *Machine // that got the entries one by one
	model   *model
	entries []Entry
	results [][]Result // of each entry
}

func newHistory(t *testing.T, g *generator, count int) *history {
	h := &history{g: g, limits: defaultLimits, model: newModel(modelWindow, modelLeaseKeys)}
	h.limits.dedup.IDs, h.limits.leaseKeys, h.limits.events = modelWindow, modelLeaseKeys, 7
	h.limits.dedup.Growth = 0 // the model evicts at once
	h.limits.segmentKeys = 4 + g.IntN(8+g.bulk/4)
	h.limits.tombstoneKeys = h.limits.segmentKeys
	h.limits.prefetchKeys, h.limits.prefetchAfter = 2, 0
	h.limits.live = randomLiveLimits(g.Rand)
	g.model = h.model
	st := &keptState{State: memstore.New(nil).State()}
	defer st.unchanged(t)
	m, err := open(st, 0, h.limits)
	if err != nil {
		t.Fatal(err)
	}
	h.first = m
	for i := range count {
		e := Entry{Index: uint64(i + 1), Term: uint64(1 + i/10)}
		var want []Result
		for n := range g.IntN(6) {
			c := g.command()
			e.Commands = append(e.Commands, proto.Clone(c).(*command.Command))
			want = append(want, h.model.apply(c, store.At(e.Index, n)))
			g.revision = h.model.revision()
		}
		h.entries, h.results = append(h.entries, e), append(h.results, want)
		applied, err := m.Apply([]Entry{e})
		if err != nil {
			t.Fatal(err)
		}
		h.sameResults(t, i, applied.Results[0])
	}
	return h
}

func (h *history) sameResults(t *testing.T, entry int, got []Result) {
	t.Helper()
	if len(got) != len(h.results[entry]) {
		t.Fatalf("entry %d: %d results, want %d", entry+1, len(got), len(h.results[entry]))
	}
	for n, want := range h.results[entry] {
		if got[n].Omitted || !resultFits(got[n], want) {
			t.Fatalf("entry %d command %d %v:\n got %+v\nwant %+v", entry+1, n, h.entries[entry].Commands[n], got[n], want)
		}
	}
}

// resultFits compares a result with as much as the model tells of it.
func resultFits(got, want Result) bool {
	if got.Revision != want.Revision || got.Duplicate != want.Duplicate || kindOf(got) != kindOf(want) {
		return false
	}
	if want.Err != nil {
		return got.Err.ModRevision == want.Err.ModRevision && got.Err.Compacted == want.Err.Compacted && got.Response == nil
	}
	if got.Omitted && !want.Omitted { // too large, or a purge has removed the values from a remembered reply
		return got.Duplicate || proto.Size(want.Response) > api.MaxAnswerBytes/2
	}
	return want.Response == nil || proto.Equal(got.Response, want.Response)
}

func withoutPrev(events []*kvpb.Event) []*kvpb.Event {
	events = slices.Clone(events)
	for i, e := range events {
		events[i] = proto.Clone(e).(*kvpb.Event)
		events[i].PrevKv = nil
	}
	return events
}

func sameEvents(a, b []*kvpb.Event) bool { return sameMessages(a, b) }

func sameMessages[M proto.Message](a, b []M) bool {
	return slices.EqualFunc(a, b, func(x, y M) bool { return proto.Equal(x, y) })
}
