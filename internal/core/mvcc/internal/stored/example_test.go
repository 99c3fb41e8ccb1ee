package stored_test

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// putRows returns the record and the change record of a put that is the first command of its entry.
func putRows(index uint64, key []byte, rec stored.Record) []store.Mutation {
	ts := store.At(index, 0)
	var changes stored.OpenChanges
	changes.Begin(rec.Mod, ts, 1, &rec.RevMeta)
	changes.Add(stored.Change{Key: key})
	changeKey := stored.AppendChangeKey(nil, rec.Mod, 0)
	return []store.Mutation{
		{Key: stored.AppendUserKey(nil, key), Value: stored.AppendRecord(nil, key, &rec), TS: ts},
		{Key: changeKey, Value: changes.AppendTo(nil, changeKey, true), TS: ts},
	}
}

// Entries 1 and 2 each put the key "a". The key is then read at both revisions.
func Example() {
	state, key := memstore.New(nil).State(), []byte("a")
	rows := putRows(1, key, stored.Record{Mod: 2, Create: 2, Version: 1, Size: 1, Value: []byte("1")})
	rows = append(rows, putRows(2, key, stored.Record{Mod: 3, Create: 2, Version: 2, Size: 1, Value: []byte("2")})...)
	if err := state.Write(rows); err != nil {
		panic(err)
	}

	newest := must(state.Read(store.EndOf(2)))
	defer newest.Close()
	for _, revision := range []int64{2, 3} {
		ts := must(stored.RevisionTS(newest, revision))
		reader := stored.Reader{View: must(state.Read(ts)), TS: ts}
		rec, found, err := reader.Get(key)
		fmt.Printf("revision %d has TS %d: version %d, value %q, %v, %v\n", revision, ts, rec.Version, rec.Value, found, err)
		reader.View.Close()
	}
	// Output:
	// revision 2 has TS 1024: version 1, value "1", true, <nil>
	// revision 3 has TS 2048: version 2, value "2", true, <nil>
}
