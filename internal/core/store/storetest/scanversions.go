package storetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

func testScanVersions(t *testing.T, f *fixture) {
	f.write(put("a", "1", 10), put("b", "2", 11), del("b", 12), put("d", "3", 13))
	f.ok(f.node.State().Sync())                                                               // a driver may keep later writes elsewhere
	f.write(put("d", "3", 13), put("b", "4", 14), put("c", "5", 15), put("b", "unseen", 200)) // the first one is replayed
	view, err := f.node.State().Read(150)
	f.ok(err)
	defer view.Close()
	scanner, ok := view.(store.VersionScanner)
	if !ok {
		t.Fatal("the view is no VersionScanner")
	}
	for _, c := range []struct {
		lower, upper string
		from         store.TS
		want         string
	}{
		{"a", "e", 999, "a@10=1 b@14=4 b@12 b@11=2 c@15=5 d@13=3"},
		{"b", "d", 12, "b@12 b@11=2 c@15=5"},
		{"b", "e", 1, "c@15=5 d@13=3"},
		{"e", "f", 999, ""},
	} {
		var got []string
		it := scanner.ScanVersions([]byte(c.lower), []byte(c.upper), c.from)
		for it.Next() {
			ts, deleted := it.Version()
			version := fmt.Sprintf("%s@%d", it.Key(), ts)
			if !deleted {
				version += "=" + string(it.Value())
			}
			got = append(got, version)
		}
		f.ok(it.Err())
		it.Close()
		if strings.Join(got, " ") != c.want {
			t.Errorf("versions of [%q, %q) from %d: %v, want %s", c.lower, c.upper, c.from, got, c.want)
		}
	}
}
