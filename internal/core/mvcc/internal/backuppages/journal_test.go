package backuppages

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature/featuretest"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

type testStore struct{ *featuretest.Store }

func (testStore) SweepDue() bool { return false }

// Which commands have an entry is part of the replicated state, and depends on the cluster version.
func TestRecordedByVersion(t *testing.T) {
	for name, c := range map[string]struct {
		JournalOutcome
		changes int
		since   uint32
	}{
		"put":                     {changes: 1},
		"marker without a change": {JournalOutcome: JournalOutcome{Marking: retention.Marking{TTLMillis: 5}}},
		"replayed":                {JournalOutcome: JournalOutcome{Replay: &command.Command{}}, since: 3},
		"users":                   {JournalOutcome: JournalOutcome{Auth: &kvpb.AuthChangeRequest{}}, since: 3},
		"lease":                   {JournalOutcome: JournalOutcome{Lease: 1}, since: 4},
		"sweep":                   {JournalOutcome: JournalOutcome{Swept: true}, since: 4},
		"marker":                  {JournalOutcome: JournalOutcome{Marking: retention.Marking{TTLMillis: 5}}, changes: 1, since: 4},
	} {
		for version := range uint32(roster.Version + 1) {
			s := featuretest.New(t)
			s.Current.Roster.Version, s.Current.Changes = version, c.changes
			s.Run(func() error { return (&JournalWriter{Store: testStore{s}}).Record(c.JournalOutcome) })
			if last, err := LastJournalNumber(s.View()); err != nil || (last == 1) != (c.since > 0 && version >= c.since) {
				t.Errorf("%s in version %d: %d entries, %v", name, version, last, err)
			}
		}
	}
}

func TestEntriesOfEarlierStates(t *testing.T) {
	s := featuretest.New(t)
	w := JournalWriter{Store: testStore{s}}
	for id := range int64(2*JournalLength + 1) {
		s.Run(func() error { return w.Record(JournalOutcome{Lease: id + 1}) })
	}
	r := journalReader{View: s.View(), Last: w.Last, ReadAt: func(ts store.TS, _ int64) (store.View, error) { return s.State.Read(ts) }}
	if _, _, err := r.Entry(JournalLength + 1); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("the newest state has more than %d entries: %v", JournalLength, err)
	}
	s.Must(r.Rewind(1))
	if entries, err := r.Batch(1, 1<<20); err != nil || len(entries) != 3 || entries[2].Lease.Id != 3 {
		t.Errorf("%v, %v", entries, err)
	}
}
