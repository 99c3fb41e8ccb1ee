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

// writeKeys writes keys of the bucket a, one in each revision.
func (b *bucketMachine) writeKeys(op kvpb.BucketWriteRequest_Operation, format string, n int) {
	var all []*command.Command
	for i := range n {
		all = append(all, &command.Command{Op: &command.Command_BucketWrite{BucketWrite: &kvpb.BucketWriteRequest{Key: fmt.Appendf(nil, format, i), Operation: op}}})
	}
	for some := range slices.Chunk(all, 1000) {
		b.apply(some...)
	}
}

// list reads up to so many pages of entries. It returns their keys, the count of the first, and the rows read.
func (b *bucketMachine) list(ask *kvpb.BucketEntriesRequest, filters string, pages int) (keys []string, count int64, rows int) {
	st := b.m.st
	b.m.st = meteredState{st, &rows}
	defer func() { b.m.st = st }()
	for f := range strings.FieldsSeq(filters) {
		ask.Filters = append(ask.Filters, []byte(f))
	}
	for ask.Bucket, ask.Count = "a", true; pages > 0; pages-- {
		page, err := b.m.Published().BucketEntries(ask)
		if err != nil {
			b.t.Fatal(err)
		}
		for _, e := range page.Entries {
			keys, ask.After = append(keys, string(e.Event.Kv.Key)), &kvpb.Position{Revision: e.Event.Kv.ModRevision, Sub: e.Event.Sub}
		}
		count, ask.Count = max(count, page.Count), false
		if !page.More {
			break
		}
	}
	return keys, count, rows
}

func TestListingsIgnoreKeysOutsideTheirFilters(t *testing.T) {
	costs := func(others int) (all []int) {
		b := newBucketMachine(t, defaultLimits)
		b.must(bucketCommand(t, `bucket_set {name: "a" settings {history: 2}}`))
		b.writeKeys(kvpb.BucketWriteRequest_PUT, "/a/m/live/%05d", others)
		b.writeKeys(kvpb.BucketWriteRequest_DELETE, "/a/m/gone/%05d", others)
		for _, format := range []string{"/a/b/%03d", "/a/m/%03d", "/a/z/%03d"} {
			b.writeKeys(kvpb.BucketWriteRequest_PUT, format, 100)
			b.writeKeys(kvpb.BucketWriteRequest_DELETE, format, 10)
		}
		for i, filters := range []string{"/a/b/>", "/a/m/*", "/a/b/> /a/z/>", "/a/b/001 /a/z/099", "/a/*/050"} {
			keys, count, rows := b.list(&kvpb.BucketEntriesRequest{LastOnly: true, Limit: 40}, filters, 100)
			if n := []int{100, 100, 200, 2, 3}[i]; len(keys) != n || count != int64(n) {
				t.Fatalf("%s: %d entries and a count of %d, want %d", filters, len(keys), count, n)
			}
			all = append(all, rows)
		}
		return all
	}
	few, many := costs(1000), costs(4000)
	for i := range few {
		if many[i] > few[i]*5/4 {
			t.Errorf("the listings cost %v rows beside some other keys, and %v beside many", few, many)
		}
	}
}

func TestLeadingWildcardCostsItsFolders(t *testing.T) {
	const folders, keysEach = 200, 100
	b := newBucketMachine(t, defaultLimits)
	b.must(bucketCommand(t, `bucket_set {name: "a" settings {history: 2}}`))
	for i := range folders {
		b.writeKeys(kvpb.BucketWriteRequest_PUT, fmt.Sprintf("/a/%03d/%03d-%%02d", i, i), keysEach)
	}
	// These have head rows, which the scan must neither miss nor report twice.
	b.writeKeys(kvpb.BucketWriteRequest_PUT, "/a/050/050-%02d", keysEach)
	b.writeKeys(kvpb.BucketWriteRequest_DELETE, "/a/15%d/100-50", 3)
	keys, count, rows := b.list(&kvpb.BucketEntriesRequest{LastOnly: true}, "/a/*/100-50", 1)
	if want := []string{"/a/100/100-50", "/a/150/100-50", "/a/151/100-50", "/a/152/100-50"}; !slices.Equal(keys, want) || count != 4 {
		t.Errorf("the entries are %q with a count of %d, want %q", keys, count, want)
	}
	if rows > folders*keysEach/3 {
		t.Errorf("%d folders of %d keys cost %d rows", folders, keysEach, rows)
	}
}

func TestLargePrefixCostsWhatItReturns(t *testing.T) {
	const n = 4000
	b := newBucketMachine(t, defaultLimits)
	b.must(bucketCommand(t, `bucket_set {name: "a"}`))
	b.writeKeys(kvpb.BucketWriteRequest_PUT, "/a/user/%05d", n)
	if _, count, rows := b.list(&kvpb.BucketEntriesRequest{LastOnly: true, Limit: 10}, "/a/user/>", 1); count != n || rows > n/8 {
		t.Errorf("the first page has the count %d and costs %d rows", count, rows)
	}
	b.writeKeys(kvpb.BucketWriteRequest_DELETE, "/a/gone/%05d", n)
	for filter, rowsPerEntry := range map[string]int{"/a/user/>": 4, "/a/gone/>": 10} {
		keys, count, rows := b.list(&kvpb.BucketEntriesRequest{LastOnly: true, MaxBytes: 10_000}, filter, n)
		if len(keys) != n || count != n || !slices.IsSorted(keys) || rows > rowsPerEntry*n {
			t.Errorf("%s: %d entries and a count of %d cost %d rows", filter, len(keys), count, rows)
		}
	}
}

// seekingState counts lookups and scans, each of which costs as much as many steps of an iterator.
type seekingState struct {
	store.State
	seeks *int
}

type seekingView struct {
	store.View
	seeks *int
}

func (s seekingState) Read(ts store.TS) (store.View, error) {
	view, err := s.State.Read(ts)
	return seekingView{view, s.seeks}, err
}

func (v seekingView) Get(key []byte) ([]byte, error) {
	*v.seeks++
	return v.View.Get(key)
}

func (v seekingView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	*v.seeks++
	return v.View.Scan(lower, upper, reverse)
}

func TestFirstPageBehindReplacedEntries(t *testing.T) {
	const n = 6000
	for _, c := range []struct {
		history, puts int
		deleted       bool
	}{{2, 1, true}, {64, 4, true}, {2, 2, false}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			b := newBucketMachine(t, defaultLimits)
			b.must(bucketCommand(t, fmt.Sprintf(`bucket_set {name: "a" settings {history: %d}}`, c.history)))
			for range c.puts {
				b.writeKeys(kvpb.BucketWriteRequest_PUT, "/a/user/%d", n) // of several lengths
			}
			want := []string{"/a/user/0", "/a/user/1", "/a/user/2"}
			if c.deleted {
				b.must(bucketCommand(t, `delete_range {key: "/a/" range_end: "/a0"}`))
				want[2] = "/a/user/10"
			}
			var seeks int
			b.m.st = seekingState{b.m.st, &seeks}
			first := func(filter string, seeksMax, rowsMax int) {
				t.Helper()
				seeks = 0
				keys, count, rows := b.list(&kvpb.BucketEntriesRequest{LastOnly: true, Limit: 3}, filter, 1)
				if !slices.Equal(keys, want) || count != n || seeks > seeksMax || rows > rowsMax {
					t.Errorf("%s: %v and a count of %d cost %d seeks and %d rows", filter, keys, count, seeks, rows)
				}
			}
			seeksMax, rowsMax := n/4, (c.puts+2)*n+n/2
			if !c.deleted { // cached live keys are looked up
				seeksMax += n
			}
			for _, filter := range []string{"/a/user/>", "/a/user/*", "/a/>"} {
				first(filter, seeksMax, rowsMax)
			}
			first("/a/>", 50, 50) // the bucket remembers where its last entries begin
			if keys, _, _ := b.list(&kvpb.BucketEntriesRequest{}, "/a/>", n); len(keys) != n*min(c.history, c.puts+1) {
				t.Errorf("the history has %d entries", len(keys))
			}
		})
	}
}

func TestMarkersBetweenOtherVersions(t *testing.T) {
	const n = 300
	b := newBucketMachine(t, defaultLimits)
	b.must(bucketCommand(t, `bucket_set {name: "a" settings {history: 64}}`))
	for range 20 {
		b.writeKeys(kvpb.BucketWriteRequest_PUT, "/a/%03d/b", n)
	}
	b.writeKeys(kvpb.BucketWriteRequest_DELETE, "/a/%03d/a", n)
	b.writeKeys(kvpb.BucketWriteRequest_DELETE, "/a/%03d/b", n)
	keys, count, _ := b.list(&kvpb.BucketEntriesRequest{LastOnly: true}, "/a/>", 1)
	if len(keys) != 2*n || count != 2*n {
		t.Fatalf("%d entries and a count of %d", len(keys), count)
	}
	for i, key := range keys {
		if want := fmt.Sprintf("/a/%03d/%c", i%n, 'a'+i/n); key != want {
			t.Fatalf("entry %d is of %s, want %s", i, key, want)
		}
	}
}

func TestPageOfEntriesAllocatesLittleForEach(t *testing.T) {
	const entries = 2000
	b := newBucketMachine(t, defaultLimits)
	b.must(bucketCommand(t, `bucket_set {name: "a" settings {history: 1}}`))
	b.writeKeys(kvpb.BucketWriteRequest_PUT, "/a/%05d", entries)
	allocations := testing.AllocsPerRun(3, func() {
		page, err := b.m.Published().BucketEntries(&kvpb.BucketEntriesRequest{Bucket: "a", LastOnly: true})
		if err != nil || len(page.Entries) != entries {
			t.Fatalf("%d entries, %v", len(page.Entries), err)
		}
	})
	if allocations > 7*entries { // the store in memory makes three for each entry
		t.Errorf("%v allocations for %d entries", allocations, entries)
	}
}
