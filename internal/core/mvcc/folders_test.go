package mvcc

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

func foldersRequest(prefix string) *kvpb.RangeRequest {
	return &kvpb.RangeRequest{Key: []byte(max(prefix, "\x00")), RangeEnd: keyspace.PrefixEnd([]byte(prefix)), Folders: true}
}

// levelPages pages as clients do. A key's line ends with its value, and a folder's with "*".
func levelPages(t *testing.T, p *Published, r *kvpb.RangeRequest) (pages [][]string) {
	t.Helper()
	for {
		resp, err := p.Range(r)
		must(t, err)
		var page []string
		bytes := 0
		for _, kv := range resp.Kvs {
			bytes += kv.DataBytes()
			page = append(page, string(kv.Key)+map[bool]string{true: "*", false: "="}[kv.Folder]+string(kv.Value))
		}
		if resp.Count != 0 || (r.Limit > 0 && len(page) > int(r.Limit)) || (r.MaxBytes > 0 && len(page) > 1 && bytes > int(r.MaxBytes)) {
			t.Fatalf("%v: the page %q, with count %d", r, page, resp.Count)
		}
		if len(page) == 0 && len(pages) > 0 {
			t.Fatalf("%v: nothing follows a page with more", r)
		}
		pages = append(pages, page)
		if !resp.More {
			return pages
		}
		r.Key = append(slices.Clip(resp.Kvs[len(page)-1].Key), 0)
	}
}

func levelOf(values map[string]string, prefix string) (lines []string) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !strings.HasPrefix(key, prefix) {
			continue
		}
		n := max(len(prefix), 1)
		if name, _, inFolder := strings.Cut(key[n:], "/"); inFolder {
			lines = append(lines, key[:n]+name+"/*")
		} else {
			lines = append(lines, key+"="+values[key])
		}
	}
	return slices.Compact(lines)
}

// The names include the neighbours of a slash in byte order, and the empty one.
func TestFoldersAgainstModel(t *testing.T) {
	names := []string{"", "", "a", "a", "a-b", "a.", "a0", "\x00", "\xff", "a\xff"}
	for seed := range uint64(20) {
		g, f := rand.New(rand.NewPCG(seed, 116)), newFixture(t)
		f.limits.live = randomLiveLimits(g)
		f.reopenEmpty()
		path := func() string {
			parts := make([]string, 1+g.IntN(4))
			for i := range parts {
				parts[i] = names[g.IntN(len(names))]
			}
			return strings.Join(parts, "/")
		}
		values, states := map[string]string{}, []map[string]string{1: {}}
		for step := range 400 {
			if key := max(path(), "\x00"); g.IntN(8) == 0 {
				f.apply(deleteCommand(key+"/", key+"0"))
				maps.DeleteFunc(values, func(k, _ string) bool { return strings.HasPrefix(k, key+"/") })
			} else {
				values[key] = strings.Repeat("v", step%50)
				f.apply(putCommand(key, []byte(values[key])))
			}
			if int(f.Published().Revision) == len(states) {
				states = append(states, maps.Clone(values))
			}
			prefix := path()
			prefix = prefix[:g.IntN(min(len(prefix), 5)+1)]
			r := foldersRequest(prefix)
			r.Limit, r.MaxBytes = g.Int64N(4), g.Int64N(3)*100
			r.Revision = max(1, f.Published().Revision-g.Int64N(2)*g.Int64N(100))
			got, want := slices.Concat(levelPages(t, f.Published(), r)...), levelOf(states[r.Revision], prefix)
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, %q at %d:\n%q\nwant\n%q", seed, prefix, r.Revision, got, want)
			}
		}
	}
}

func TestCostOfAFolder(t *testing.T) {
	reads := func(keys int) (counts []int) {
		f, cost := deferringFixture(t, 6)
		for _, folder := range []string{"/a/", "/b/", "/c/"} {
			f.putMany(keys, folder+"%04d", []byte("value"), 0)
		}
		f.apply(putCommand("/b", nil), putCommand("/d", nil))
		for _, revision := range []int64{0, f.Published().Revision - 1} {
			for limit := range int64(3) {
				r := foldersRequest("/")
				r.Revision, r.Limit, cost.keys = revision, limit, 0
				levelPages(t, f.Published(), r)
				counts = append(counts, cost.keys)
			}
		}
		cost.values = 0
		levelPages(t, f.Published(), foldersRequest("/a"))
		return append(counts, cost.values)
	}
	if small, large := reads(10), reads(1000); small[0] == 0 || large[len(large)-1] != 0 || !slices.Equal(small, large) {
		t.Errorf("reads with folders of 10 keys: %v, of 1,000: %v", small, large)
	}
}

func TestManyFolders(t *testing.T) {
	f := newFixture(t)
	for i := range 1001 {
		f.apply(putCommand(fmt.Sprintf("/%04d/k", i), nil))
	}
	var checks, bytes int
	p := f.Published().Within(func(n int) error {
		checks, bytes = checks+1, bytes+n
		return nil
	})
	pages := levelPages(t, p, foldersRequest("/"))
	if len(pages) != 2 || len(pages[0]) != 1000 || checks < 2*1001 || bytes < 6*1001 {
		t.Errorf("%d pages, the first of %d folders; the budget was asked %d times for %d bytes", len(pages), len(pages[0]), checks, bytes)
	}
}

func TestFoldersRefused(t *testing.T) {
	for _, text := range []string{
		`key: "/a/"`,
		`key: "/a/" range_end: "/b0"`,
		`key: "/" range_end: "/a0"`,
		`key: "/a/" range_end: "/a0" count_only: true`,
		`key: "/a/" range_end: "/a0" sort_order: DESCEND`,
		`key: "/a/" range_end: "/a0" sort_target: MOD`,
	} {
		if err := CheckRange(parse(t, text+" folders: true", &kvpb.RangeRequest{})); api.KindOf(err) != api.KindBadRequest {
			t.Errorf("%s: %v", text, err)
		}
	}
	const get = `{ range { key: "/a/" range_end: "/a0" folders: true } }`
	for _, text := range []string{"success" + get, `success { put { key: "k" } } failure { txn { failure` + get + `} }`} {
		if err := Check(parse(t, "txn {"+text+"}", &command.Command{})); api.KindOf(err) != api.KindBadRequest {
			t.Errorf("%s: %v", text, err)
		}
	}
}
