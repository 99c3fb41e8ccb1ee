package mvcc

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// putScattered puts the keys k0000 and on, in an order that is not theirs.
func (f *retentionFixture) putScattered(keys int) {
	var puts []*command.Command
	for i := range keys {
		puts = append(puts, putCommand(fmt.Sprintf("k%04d", i*37%keys), nil))
	}
	f.do(puts...)
}

func scatteredVersions() *kvpb.VersionsRequest {
	return &kvpb.VersionsRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 10}
}

func TestPagesOfCompactedVersionsShareTheirPasses(t *testing.T) {
	const keys = 1000
	for _, versions := range []int{1, 3} {
		f := newRetentionFixture(t)
		f.do(retainCommand("k", int64(versions), 0))
		for range versions {
			f.putScattered(keys)
		}
		f.compact()
		var all []*kvpb.Event
		rows := f.cost(func() { all, _ = allVersions(t, f.Published(), scatteredVersions()) })
		if len(all) != versions*keys || rows > 15*len(all) {
			t.Errorf("%d of %d versions cost %d rows", len(all), versions*keys, rows)
		}
	}
}

func TestFirstPagesOfCompactedVersionsShareOnePass(t *testing.T) {
	cost := func(keys int) int {
		f := newRetentionFixture(t)
		f.putScattered(keys)
		f.compact()
		first, err := f.Published().Versions(scatteredVersions())
		must(t, err)
		allVersions(t, f.Published(), scatteredVersions()) // another client reads all pages
		return f.cost(func() {
			again, err := f.Published().Versions(scatteredVersions())
			if err != nil || len(again.Events) != 10 || again.String() != first.String() {
				t.Fatalf("got %v (%v), want %v", again, err, first)
			}
		})
	}
	if few, many := cost(100), cost(1000); few != many {
		t.Errorf("the first page costs %d rows among few keys, and %d among many", few, many)
	}
}

// The pages after a change must be those that a node without a cached listing returns.
func TestCachedListingFollowsTheState(t *testing.T) {
	const keys = 100
	for name, change := range map[string]func(*retentionFixture){
		"nothing":      func(*retentionFixture) {},
		"writes":       func(f *retentionFixture) { f.putScattered(keys) },
		"a purge":      func(f *retentionFixture) { f.do(purgeCommand([]byte("k001"), []byte("k008"))) },
		"reused rows":  func(f *retentionFixture) { f.do(purgeCommand([]byte("k"), []byte("l"))); f.putScattered(keys) },
		"another rule": func(f *retentionFixture) { f.do(retainCommand("k", 0, 0), retainCommand("k", 3, 0)) },
		"a compaction": func(f *retentionFixture) { f.putScattered(keys); f.compact() },
	} {
		t.Run(name, func(t *testing.T) {
			f := newRetentionFixture(t)
			f.do(retainCommand("k", 3, 0), retainCommand("k00", 2, 0))
			for range 3 {
				f.putScattered(keys)
			}
			f.compact()
			ask := scatteredVersions()
			ask.Before = &kvpb.Position{Revision: f.Published().Compacted - keys/2}
			_, err := f.Published().Versions(ask)
			must(t, err)
			change(f)
			got, _ := allVersions(t, f.Published(), &kvpb.VersionsRequest{Key: ask.Key, RangeEnd: ask.RangeEnd, Limit: 10, Before: ask.Before})
			// Another end of the range makes it another listing.
			want, _ := allVersions(t, f.Published(), &kvpb.VersionsRequest{Key: ask.Key, RangeEnd: []byte("m"), Before: ask.Before})
			if len(want) == 0 || !slices.EqualFunc(got, want, func(a, b *kvpb.Event) bool { return a.String() == b.String() }) {
				t.Errorf("got %d versions, want %d:\n%.100v\n%.100v", len(got), len(want), got, want)
			}
		})
	}
}

func TestListingIsBoundedInBytes(t *testing.T) {
	f := newRetentionFixture(t)
	f.putScattered(1000)
	p, view, err := f.Published().open()
	must(t, err)
	defer view.Close()
	const bytes = 4000
	r := retention.ReaderOf(p.state(p.current(view)), p.rules)
	l, err := r.List(r, retention.ListQuery{Key: []byte("k"), End: []byte("l"), Before: api.End(p.Revision), Least: 2, Bytes: bytes})
	must(t, err)
	if l.Bytes > bytes || l.Bytes < bytes/2 || !l.More || l.Refs[0].Position.Revision != p.Revision {
		t.Errorf("the listing has %d versions in %d bytes, and more is %v", len(l.Refs), l.Bytes, l.More)
	}
}

func TestVersionsAfterARevisionReadNoOtherKeys(t *testing.T) {
	cost := func(keys int) int {
		f := newRetentionFixture(t)
		f.putScattered(keys)
		f.compact()
		f.put("k0001", "older")
		ask := scatteredVersions()
		ask.AfterRevision = f.Published().Revision
		f.put("k0002", "newer")
		return f.cost(func() {
			page, err := f.Published().Versions(ask)
			if err != nil || len(page.Events) != 1 || string(page.Events[0].Kv.Key) != "k0002" || page.More || page.Truncated {
				t.Fatal(page, err)
			}
		})
	}
	if few, many := cost(100), cost(1000); few != many {
		t.Errorf("one change costs %d rows among few keys, and %d among many", few, many)
	}
}
