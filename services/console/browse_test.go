package console

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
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
	if l := must.Get(list(t.Context(), s.client, "/a", "/c")); len(l.Entries) > 0 {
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
			if len(l.Entries) > entriesMax || l.Next != "" && len(l.Entries) < entriesMax {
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

// TestEveryByte has keys and values of all bytes on every page, and follows its links.
func TestEveryByte(t *testing.T) {
	s := start(t)
	every := make([]byte, 256)
	for i := range every {
		every[i] = byte(i)
	}
	evil := `<script>alert(1)</script>"'><img src=x onerror=alert(1)>`
	b := s.browser()
	for _, key := range []string{"/x/" + string(every), string(every), "/x/" + evil, "/x/{{.}}", "a+b%41 &c=d#e?f", "..", "/../x", "//"} {
		s.put(key, evil)
		at := url.QueryEscape(key)
		for _, target := range []string{"/keys?prefix=" + at, "/key?key=" + at, "/edit?key=" + at, "/delete?key=" + at, "/edit?prefix=" + at} {
			page := b.open(http.StatusOK, target)
			if strings.Contains(page, "<script>") || strings.Contains(page, "<img") {
				t.Fatalf("%s has markup from the store:\n%s", target, page)
			}
		}
		if got := b.open(http.StatusOK, "/value?key="+at); !strings.HasSuffix(got, "\r\n\r\n"+evil) {
			t.Errorf("%q: the file is %q", key, got)
		}
		b.save(b.submit(b.open(http.StatusOK, "/edit?key="+at), "value", "new"))
		if got := s.value(key); got != "new" {
			t.Errorf("%q is %q after it was edited", key, got)
		}
		b.read(http.StatusSeeOther, b.submit(b.open(http.StatusOK, "/delete?key="+at)))
		if got := s.value(key); got != "gone" {
			t.Errorf("%q is %q after it was deleted", key, got)
		}
	}
}
