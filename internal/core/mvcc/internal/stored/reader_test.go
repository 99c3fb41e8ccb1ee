package stored_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

// evenKeys returns a view with the keys k000, k002, ... k198, in segments of ten keys.
func evenKeys(t *testing.T) (view store.View, keys []string) {
	var rows []store.Mutation
	for i := range 100 {
		key := fmt.Sprintf("k%03d", 2*i)
		keys = append(keys, key)
		rows = append(rows, putRows(uint64(1+i), []byte(key), stored.Record{Mod: int64(2 + i), Create: int64(2 + i), Version: 1})...)
		if i == 0 {
			key = ""
		}
		if i%10 == 0 {
			segmentKey := stored.AppendSegmentKey(nil, key)
			rows = append(rows, store.Mutation{Key: segmentKey, Value: stored.AppendRow(nil, segmentKey, nil, 100, 10), TS: store.EndOf(100)})
		}
	}
	state := memstore.New(nil).State()
	if err := state.Write(rows); err != nil {
		t.Fatal(err)
	}
	view = must(state.Read(store.EndOf(100)))
	t.Cleanup(view.Close)
	return view, keys
}

// Scans, counts from the rows of segments, and cached counts agree with a sorted list.
func TestRangesMatchAList(t *testing.T) {
	view, keys := evenKeys(t)
	reader := stored.Reader{View: view, Counts: &stored.CountCache{}, Revision: 101}
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		key, end := fmt.Sprintf("k%03d", 5*random.IntN(42)), fmt.Sprintf("k%03d", 5*random.IntN(42))
		if end <= key {
			end = "\x00"
		}
		want := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return k < key || end != "\x00" && k >= end })
		reverse := random.IntN(2) == 0
		if reverse {
			slices.Reverse(want)
		}
		var got []string
		err := reader.Scan([]byte(key), []byte(end), reverse, func(i *stored.Item) (bool, error) {
			got = append(got, string(i.Key))
			return true, nil
		})
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("[%q, %q) has %q, want %q: %v", key, end, got, want, err)
		}
		count, cached := must(reader.Count([]byte(key), []byte(end))), must(reader.CountRest([]byte(key), []byte(end)))
		if count != int64(len(want)) || cached != count {
			t.Fatalf("[%q, %q) is counted as %d, and with the cache as %d, want %d", key, end, count, cached, len(want))
		}
	}
}

func TestBudgetEndsAScan(t *testing.T) {
	view, _ := evenKeys(t)
	exhausted := errors.New("exhausted")
	reader := stored.Reader{View: view, Budget: func(int) error { return exhausted }}
	visited := 0
	err := reader.Scan([]byte("k"), []byte("l"), false, func(*stored.Item) (bool, error) {
		visited++
		return true, nil
	})
	if !errors.Is(err, exhausted) || visited >= stored.BudgetEvery {
		t.Errorf("the scan visited %d keys and returned %v", visited, err)
	}
}
