package mvcc

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// allSizes adds up the pages of a request: keys, and live, history and retained bytes, by name.
func allSizes(t *testing.T, p *Published, prefix string, depth int64) (sums map[string][4]int64, pages int) {
	t.Helper()
	sums, last := map[string][4]int64{}, ""
	for r := (&kvpb.SizesRequest{Prefix: []byte(prefix), Depth: depth}); pages < 10_000; {
		page, err := p.Sizes(r)
		if err != nil {
			t.Fatal(err)
		}
		pages++
		for _, e := range page.Sizes {
			name := string(e.Name)
			if name < last {
				t.Fatalf("%q follows %q", name, last)
			}
			s := sums[name]
			sums[name], last = [4]int64{s[0] + e.Keys, s[1] + e.LiveBytes, s[2] + e.HistoryBytes, s[3] + e.RetainedBytes}, name
		}
		if r.From, r.FromVersion = page.Next, page.NextVersion; len(r.From) == 0 {
			return sums, pages
		}
	}
	t.Fatal("the pages do not end")
	return nil, 0
}

func TestSizesOfFolders(t *testing.T) {
	f := newRetentionFixture(t)
	f.do(retainCommand("/a/k/", 3, 0))
	f.put("/a/k/1", "1", "22", "333", "4444")
	f.put("/a/x", "12345")
	f.put("/b/gone", "123")
	f.do(deleteCommand("/b/gone", ""))
	f.put("/top", strings.Repeat("v", 600<<10))
	f.put("plain/x", "")
	check := func(prefix string, depth int64, want string) {
		t.Helper()
		if got, _ := allSizes(t, f.Published(), prefix, depth); fmt.Sprint(got) != want {
			t.Errorf("%q at depth %d: %v, want %s", prefix, depth, got, want)
		}
	}
	check("", 1, "map[/a/:[2 19 24 17] /b/:[0 0 10 0] /top:[1 614404 0 0] plain/:[1 7 0 0]]")
	check("/a", 2, "map[/a/k/:[1 10 24 17] /a/x:[1 9 0 0]]")
	check("/a/", 0, "map[/a/:[2 19 24 17]]")
	check("/none", 1, "map[]")
	f.compact()
	check("/", 1, "map[/a/:[2 19 0 17] /top:[1 614404 0 0]]")

	for _, r := range []*kvpb.SizesRequest{{Depth: -1}, {FromVersion: 1}, {Prefix: []byte("/b"), From: []byte("/a")}} {
		if _, err := f.Published().Sizes(r); api.KindOf(err) != api.KindBadRequest {
			t.Errorf("%v: %v", r, err)
		}
	}
}

// Quotas count the same bytes as they change, so they are an independent result.
func TestSizesAgreeWithQuotas(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	f := newRetentionFixture(t)
	folders := []string{"/a/", "/b/", "/c/"}
	for _, folder := range folders {
		f.do(&command.Command{Op: &command.Command_QuotaSet{QuotaSet: &kvpb.QuotaSetRequest{Prefix: []byte(folder), MaxKeys: 1000}}})
	}
	f.do(retainCommand("/a/", 3, 0), retainCommand("/a/1", 5, 0), retainCommand("/b/2", 2, 0))
	for round := range 40 {
		for range 20 {
			key := fmt.Sprint(folders[rng.IntN(3)], rng.IntN(3), "/", rng.IntN(4))
			if rng.IntN(4) == 0 {
				f.do(deleteCommand(key, ""))
			} else {
				f.put(key, strings.Repeat("v", rng.IntN(50)))
			}
		}
		if round%7 == 6 {
			f.do(compactCommand(f.Published().Revision - rng.Int64N(30)))
		}
		f.limits.sizes = defaultLimits.sizes
		whole, _ := allSizes(t, f.Published(), "", 1)
		for _, q := range f.Published().quotas {
			if s := whole[string(q.Prefix)]; s[0] != q.Keys || s[1]+s[3] != q.Bytes || s[2] != q.HistoryBytes {
				t.Fatalf("round %d: %v, but the quota is %v", round, s, q)
			}
		}
		depth := rng.Int64N(4)
		want, _ := allSizes(t, f.Published(), "/", depth)
		f.limits.sizes = query.SizesLimits{Versions: 1 + rng.IntN(9), ValueBytes: 1 + rng.IntN(200), RetainedRows: 1 + rng.IntN(9), ReplyBytes: 1 + rng.IntN(300)}
		if got, pages := allSizes(t, f.Published(), "/", depth); !maps.Equal(got, want) || pages < 2 {
			t.Fatalf("round %d: %d pages of %+v have %v, want %v", round, pages, f.limits.sizes, got, want)
		}
	}
}
