package mvcc

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// meteredState counts the rows that are read and written.
type meteredState struct {
	store.State
	rows *int
}

type meteredView struct {
	store.View
	rows *int
}

type meteredIterator struct {
	store.Iterator
	rows *int
}

func (s meteredState) Write(muts []store.Mutation) error {
	*s.rows += len(muts)
	return s.State.Write(muts)
}

func (s meteredState) Read(ts store.TS) (store.View, error) {
	view, err := s.State.Read(ts)
	return meteredView{view, s.rows}, err
}

func (v meteredView) Get(key []byte) ([]byte, error) {
	*v.rows++
	return v.View.Get(key)
}

func (v meteredView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	return meteredIterator{v.View.Scan(lower, upper, reverse), v.rows}
}

func (v meteredView) ScanWrites(lower, upper []byte, through store.TS, fn func(store.TS) (bool, error)) error {
	return v.View.(store.WriteScanner).ScanWrites(lower, upper, through, func(ts store.TS) (bool, error) {
		*v.rows++
		return fn(ts)
	})
}

func (it meteredIterator) Next() bool {
	*it.rows++
	return it.Iterator.Next()
}

// cost returns the rows that fn reads and writes.
func (f *retentionFixture) cost(fn func()) (rows int) {
	f.st = meteredState{f.node.State(), &rows}
	defer func() { f.st = f.node.State() }()
	fn()
	return rows
}

func TestVersionsIgnoreUnrelatedWrites(t *testing.T) {
	costs := func(unrelated int) (rows []int) {
		f := newRetentionFixture(t)
		f.do(retainCommand("/kept/", 5, 0))
		for round := range 4 {
			f.do(putCommand("/kept/a", nil), putCommand("/plain/a", nil), putCommand("/plain/b", nil), deleteCommand("/plain/b", ""))
			for range unrelated {
				f.do(slices.Repeat([]*command.Command{putCommand("/beat", nil)}, 10)...)
			}
			if round == 1 {
				f.compact()
			}
		}
		for _, c := range []struct {
			key, end string
			events   int
		}{{"/kept/a", "", 4}, {"/kept/", "/kept0", 4}, {"/plain/b", "", 4}, {"/plain/", "/plain0", 7}} {
			rows = append(rows, f.cost(func() {
				page, err := f.Published().Versions(&kvpb.VersionsRequest{Key: []byte(c.key), RangeEnd: []byte(c.end), Limit: 10})
				if err != nil || len(page.Events) != c.events {
					t.Fatalf("%+v: %v, %v", c, page, err)
				}
			}))
		}
		return rows
	}
	if few, many := costs(50), costs(400); !slices.Equal(few, many) {
		t.Errorf("the reads cost %v rows after some unrelated writes, and %v after many", few, many)
	}
}

func TestCompactedVersionsReadOneVersionPerKey(t *testing.T) {
	const keys, versions, limit = 300, 8, 20
	f := newRetentionFixture(t)
	f.do(retainCommand("k", versions+1, 0))
	for i := range keys {
		key := fmt.Sprintf("k%03d", i)
		f.do(append(slices.Repeat([]*command.Command{putCommand(key, nil)}, versions), deleteCommand(key, ""))...)
	}
	f.compact()
	rows := f.cost(func() {
		page, err := f.Published().Versions(&kvpb.VersionsRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: limit})
		if err != nil || !page.More || len(page.Events) != limit || page.Events[limit-1].Kv.ModRevision != page.Revision-limit {
			t.Fatal(page, err)
		}
	})
	if rows > 2*keys+10*limit { // a head and a version
		t.Errorf("a page of %d versions of %d keys costs %d rows", limit, keys, rows)
	}
}

func TestVersionsOfALargeRevision(t *testing.T) {
	f := newRetentionFixture(t)
	var puts []*command.Command
	for i := range 3*stored.BlockChanges + 1 {
		puts = append(puts, putCommand(fmt.Sprintf("k%03d", i), nil))
	}
	f.do(append(puts, deleteCommand("k", "l"), putCommand("z", nil))...)
	for _, limit := range []int64{stored.BlockChanges - 1, stored.BlockChanges, 1 + stored.BlockChanges/2} {
		all, _ := allVersions(t, f.Published(), &kvpb.VersionsRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: limit})
		for i, e := range all {
			if want := fmt.Sprintf("k%03d", len(puts)-1-i%len(puts)); string(e.Kv.Key) != want || isDelete(e) != (i < len(puts)) {
				t.Fatalf("limit %d: event %d is %v", limit, i, e)
			}
		}
		if len(all) != 2*len(puts) {
			t.Errorf("limit %d: %d events", limit, len(all))
		}
	}
}

func TestRetentionWorkIsBounded(t *testing.T) {
	const keys, step = 1000, 16
	f := newRetentionFixture(t)
	f.limits.retention.StepRows = step
	var puts []*command.Command
	for i := range keys {
		puts = append(puts, putCommand(fmt.Sprintf("k%04d", i), []byte("v")))
	}
	bounded := func(what string, do func()) {
		t.Helper()
		for due := true; due; due = f.Published().SweepDue(f.now) {
			if rows := f.cost(do); rows > 12*step {
				t.Fatalf("%s: a command cost %d rows", what, rows)
			}
			do = func() { f.do(backuppages.SweepCommand()) }
		}
	}
	f.do(puts...)
	bounded("a new rule", func() { f.do(retainCommand("k", 3, 0)) })
	bounded("a new bucket", func() {
		f.custom(func(b *batch) error { return f.features.retention.SetRule("k", true, retention.Policy{Versions: 1}) })
	})
	f.do(puts...)
	f.do(puts...)
	bounded("fewer versions", func() { f.do(retainCommand("k", 2, 0)) })
	bounded("a purge", func() { f.do(purgeCommand([]byte("k"), []byte("k05"))) })
	bounded("an age limit", func() { f.do(retainCommand("k", 2, 1)) })
	if rule := f.Published().rules.Find("k", false); rule.Counts.Versions != 0 || f.Published().rules.Find("k", true).Keys != keys {
		t.Errorf("the rule still has %+v", rule.Counts)
	}
	f.do(retainCommand("k", 2, 0))
	f.do(puts...)
	bounded("a removal", func() { f.do(retainCommand("k", 0, 0)) })
}

func TestWritesWithoutARuleCostNothing(t *testing.T) {
	f := newRetentionFixture(t)
	f.put("/beat", "0")
	write := func() { f.put("/beat", "1") }
	without := f.cost(write)
	f.do(retainCommand("/cfg/", 3, 0), retainCommand("/a", 3, 0))
	if with := f.cost(write); with != without {
		t.Errorf("a put costs %d rows beside rules, and %d without", with, without)
	}
}
