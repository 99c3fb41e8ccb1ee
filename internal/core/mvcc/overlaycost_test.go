package mvcc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// workOf applies an entry, one command per line, and counts the rows, versions and segments that it visits.
func workOf(f *fixture, cost *costState, text string) (work int) {
	e := Entry{Index: f.Published().Index + 1, Term: 1, Time: 1e18}
	for line := range strings.Lines(text) {
		e.Commands = append(e.Commands, parse(f.t, line, &command.Command{}))
	}
	view, err := f.st.Read(store.EndOf(f.meta.Index))
	must(f.t, err)
	defer view.Close()
	b := newBatch(f.Machine, view, 0)
	defer b.close()
	cost.keys, b.Src.Live = 0, nil
	results, err := b.entry(0, &e)
	must(f.t, err)
	for i, res := range results {
		if fails := strings.Contains(e.Commands[i].String(), "fails"); (res.Err != nil) != fails {
			f.t.Fatalf("command %d: %v", i, res.Err)
		}
	}
	return cost.keys + b.Src.Overlay.Work() + b.Src.Sums.Visits
}

// Eight times the size must take far less than 64 times the work.
func TestWorkOfRangesInAnEntry(t *testing.T) {
	const (
		put         = `success { put { key: "k#x" } }`
		first       = `success { range { key: "k" range_end: "l" limit: 1 } }`
		last        = `success { range { key: "k" range_end: "l" limit: 1 sort_order: DESCEND } }`
		deleteOne   = `delete_range { key: "k#" range_end: "k#x" }`
		deleteLarge = `delete_range { key: "a" range_end: "b" }` + "\n" // later deletes are deferred too
		deleteAll   = `delete_range { key: "k" range_end: "l" }` + "\n"
	)
	var n int
	times := func(text string) string {
		var b strings.Builder
		for i := range n {
			b.WriteString(strings.ReplaceAll(text, "#", fmt.Sprintf("%04d", i)))
		}
		return b.String()
	}
	txn := func(ops string) string { return "txn {" + ops + "}\n" }
	for name, entry := range map[string]func(revision int64) string{
		"many segments":    func(int64) string { return txn(times(first)) },
		"deferred deletes": func(int64) string { return deleteLarge + times(deleteOne+"\n") },
		"after deferred deletes": func(int64) string {
			return deleteLarge + txn(times("success {"+deleteOne+"}")+times(first+last))
		},
		"in a deleted range": func(int64) string { return deleteAll + txn(times(put+first)) },
		"at an earlier revision": func(revision int64) string {
			earlier := strings.Replace(first, "limit", fmt.Sprintf("revision: %d limit", revision+1), 1)
			return `put { key: "kz" }` + "\n" + txn(times(put)+times(earlier))
		},
		"between rollbacks": func(int64) string {
			return txn(strings.Replace(times(put), `success { put { key: "k0000x" } }`, "", 1)) +
				times(txn(put+`success { put { key: "kz" } }`+first+`success { put { key: "fails" lease: 9 } }`))
		},
	} {
		var work []int
		for _, n = range []int{64, 512} {
			f, cost := deferringFixture(t, 6)
			f.limits.segmentKeys = 4
			f.putMany(20, "a%04d", nil, 0)
			f.putMany(n, "k%04d", nil, 0)
			work = append(work, workOf(f, cost, entry(f.Published().Revision)))
		}
		t.Log(name, work)
		if work[1] > 16*work[0] {
			t.Errorf("%s: %d visits, and %d at eight times the size", name, work[0], work[1])
		}
	}
}

// Ranges at all revisions of an entry, between deletes that overlap and commands that fail, match a map.
func TestRangesAtRevisionsOfTheirEntry(t *testing.T) {
	g := rand.New(rand.NewPCG(46, 1))
	f, _ := deferringFixture(t, 6)
	f.limits.segmentKeys = 8
	key := func() string { return fmt.Sprintf("k%03d", g.IntN(200)) }
	var live []string
	for range 40 {
		f.limits.large.entryChanges = oneOf(&generator{Rand: g}, 0, 0, 100, 1000)
		base, states := f.Published().Revision, [][]string{live}
		var commands []*command.Command
		var want [][]string
		for range 60 {
			var text strings.Builder
			keys, results := slices.Clone(live), []string(nil)
			for range g.IntN(2) * 3 { // deletes or puts, which then cannot conflict
				from := key()
				to := min(key(), from[:2]+"99")
				i, j := indexOf(keys, from), indexOf(keys, max(from, to))
				fmt.Fprintf(&text, "success { delete_range { key: %q range_end: %q } }", from, to)
				keys, results = slices.Delete(keys, i, j), append(results, fmt.Sprint(j-i))
			}
			changed := len(keys) < len(live)
			if results == nil {
				for _, n := range g.Perm(200)[:20] {
					k := fmt.Sprintf("k%03d", n)
					fmt.Fprintf(&text, "success { put { key: %q } }", k)
					keys, results, changed = slices.Compact(slices.Insert(keys, indexOf(keys, k), k)), append(results, ""), true
				}
			}
			for range 10 {
				from, to, state, revision := key(), key(), keys, int64(0)
				if n := g.IntN(2 * len(states)); n < len(states) {
					state, revision = states[n], base+int64(n)
				}
				page, order := slices.Clone(state[indexOf(state, from):indexOf(state, max(from, to))]), kvpb.RangeRequest_ASCEND
				if g.IntN(2) == 0 {
					slices.Reverse(page)
					order = kvpb.RangeRequest_DESCEND
				}
				fmt.Fprintf(&text, "success { range { key: %q range_end: %q limit: 2 sort_order: %s revision: %d } }", from, to, order, revision)
				results = append(results, fmt.Sprint(len(page), page[:min(2, len(page))]))
			}
			if g.IntN(4) == 0 {
				text.WriteString(`success { put { key: "z" lease: 9 } }`)
				results = nil
			} else if changed {
				live, states = keys, append(states, keys)
			}
			commands, want = append(commands, parse(t, "txn {"+text.String()+"}", &command.Command{})), append(want, results)
		}
		for n, res := range f.apply(commands...).Results[0] {
			if got := shownResults(res.Response); !slices.Equal(got, want[n]) {
				t.Fatalf("%v: %v\n got %q\nwant %q", commands[n], res.Err, got, want[n])
			}
		}
	}
}

func indexOf(sorted []string, key string) int {
	i, _ := slices.BinarySearch(sorted, key)
	return i
}
