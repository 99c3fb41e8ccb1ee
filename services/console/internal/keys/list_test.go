package keys

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// TestList compares the pages of random trees with what a person would count.
func TestList(t *testing.T) {
	s := start(t)
	const seed = 7
	random := rand.New(rand.NewPCG(seed, 0))
	segments := []string{"", "a", "b", "ab", "\xff", "\x00", "é", "0"}
	keys := map[string]bool{strings.Repeat("w", 4096): true, "/" + strings.Repeat("\xff", 4095): true}
	for range 400 {
		var parts []string
		for range 1 + random.IntN(4) {
			parts = append(parts, segments[random.IntN(len(segments))]+strings.Repeat("x", random.IntN(3)))
		}
		if key := strings.Join(parts, "/"); key != "" {
			keys[key] = true
		}
	}
	for i := range 250 {
		keys[fmt.Sprintf("/many/%03d", i)] = true
	}
	for key := range keys {
		s.put(key, "v")
	}
	for i := range 4 { // their values do not fit in one reply
		s.put(fmt.Sprintf("/many/%03d", 110+i), strings.Repeat("v", api.MaxAnswerBytes/4))
	}
	prefixes := map[string]bool{"": true, "/man": true, "/many/1": true, "nothing": true}
	for key := range keys {
		if i := strings.LastIndexByte(key, '/'); i >= 0 {
			prefixes[key[:i+1]] = true
		}
	}
	if l := must.In(t).Get(list(t.Context(), s.client, "/a", "/c")); len(l.Entries) > 0 {
		t.Errorf("a page behind the prefix has %v", l.Entries)
	}
	for prefix := range prefixes {
		var got []string
		from := ""
		for more := true; more; {
			l, err := list(t.Context(), s.client, prefix, from)
			if err != nil {
				t.Fatalf("%q from %q: %v", prefix, from, err)
			}
			for _, e := range l.Entries {
				got = append(got, fmt.Sprintf("%q %v %d", e.Key, e.Folder, e.Count))
			}
			if len(l.Entries) > page.EntriesMax || l.Next != "" && len(l.Entries) < page.EntriesMax {
				t.Fatalf("%q has a page of %d", prefix, len(l.Entries))
			}
			from, more = l.Next, l.Next != ""
		}
		if want := counted(keys, prefix); !slices.Equal(got, want) {
			t.Fatalf("%q:\n%s\nwant\n%s", prefix, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

func counted(keys map[string]bool, prefix string) (lines []string) {
	folder := prefix[:strings.LastIndex(prefix, "/")+1]
	counts := map[string]int{}
	for key := range keys {
		if !strings.HasPrefix(key, prefix) {
			continue
		}
		rest := strings.SplitAfter(key[len(folder):], "/")
		if folder == "" && rest[0] == "/" {
			rest[1] = "/" + rest[1]
			rest = rest[1:]
		}
		name := folder + rest[0]
		if len(rest) > 1 {
			counts[name+"folder"]++
		} else {
			counts[name] = 0
		}
	}
	for _, name := range slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return strings.Compare(strings.TrimSuffix(a, "folder"), strings.TrimSuffix(b, "folder"))
	}) {
		key, isFolder := strings.CutSuffix(name, "folder")
		lines = append(lines, fmt.Sprintf("%q %v %d", key, isFolder, counts[name]))
	}
	return lines
}

func TestMeasuringStopsWithItsContext(t *testing.T) {
	s := start(t)
	s.put("/a/x", "v")
	l := must.In(t).Get(list(t.Context(), s.client, "/", ""))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if l.measure(ended, s.client); l.Entries[0].Size != nil || !strings.Contains(l.Unmeasured, "in time") {
		t.Errorf("without time: %+v, %q", l.Entries[0].Size, l.Unmeasured)
	}
}
