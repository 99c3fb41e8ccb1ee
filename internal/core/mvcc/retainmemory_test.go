package mvcc

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// largestWrite records the size of the largest write to a state.
type largestWrite struct {
	store.State
	bytes int
}

func (s *largestWrite) Write(muts []store.Mutation) error {
	bytes := 0
	for _, m := range muts {
		bytes += len(m.Key) + len(m.Value)
	}
	s.bytes = max(s.bytes, bytes)
	return s.State.Write(muts)
}

// Deletes are small in the log, so any number of them can be applied together, also of large values.
func TestCopiesOfManyDeletesAreBounded(t *testing.T) {
	const keys, valueBytes, limit = 60, 10_000, 30_000
	for name, perEntry := range map[string]int{"in one entry": keys, "in an entry each": 1} {
		t.Run(name, func(t *testing.T) {
			f := newRetentionFixture(t)
			f.limits.retention.CopyBytes, f.limits.batchRowBytes = limit, limit
			f.do(retainCommand("k", 2, 0))
			var deletes []*command.Command
			for i := range keys {
				f.put(fmt.Sprint("k", i), strings.Repeat("v", valueBytes))
				deletes = append(deletes, deleteCommand(fmt.Sprint("k", i), ""))
			}
			before := f.Published()
			var entries []Entry
			for commands := range slices.Chunk(deletes, perEntry) {
				entries = append(entries, Entry{Index: before.Index + 1 + uint64(len(entries)), Term: 1, Time: f.now, Commands: commands})
			}
			st := &largestWrite{State: f.st}
			f.st = st
			applied, err := f.Apply(entries)
			if err != nil {
				t.Fatal(err)
			}
			if results := slices.Concat(applied.Results...); len(results) != keys || len(applied.Events) != keys || results[keys-1].Revision != before.Revision+keys {
				t.Errorf("%d results and %d events, want %d", len(results), len(applied.Events), keys)
			}
			f.compact()
			f.sweep()
			if st.bytes > 3*limit {
				t.Errorf("one write had %d bytes", st.bytes)
			}
			f.compact()
			page, err := f.Published().RangeAt(&kvpb.RangeAtRequest{Key: []byte("k"), RangeEnd: []byte("l"), Revision: before.Revision}, 0)
			if err != nil || len(page.Kvs) != keys || len(page.Kvs[keys-1].Value) != valueBytes {
				t.Errorf("%d keys before the deletes: %v", len(page.GetKvs()), err)
			}
		})
	}
}
