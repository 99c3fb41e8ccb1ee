package storetest

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

func testScanWrites(t *testing.T, f *fixture) {
	f.write(put("a", "1", 10), put("b", "1", 11), del("b", 12), put("d", "1", 13))
	for ts := store.TS(20); ts < 100; ts++ {
		f.write(put("c", "hot", ts))
	}
	f.ok(f.node.State().Sync()) // a driver may keep later writes elsewhere
	f.write(put("b", "2", 100), del("c", 101), put("bb", "1", 102), put("b", "unseen", 200))
	view, err := f.node.State().Read(150)
	f.ok(err)
	defer view.Close()
	scanner, ok := view.(store.WriteScanner)
	if !ok {
		t.Fatal("the view is no WriteScanner")
	}
	for _, c := range []struct {
		lower, upper   string
		through, floor store.TS // older versions are wanted above floor
		want           []store.TS
	}{
		{"b", "b\x00", 999, 0, []store.TS{11, 12, 100}},
		{"b", "c", 101, 0, []store.TS{11, 12, 100}},
		{"a", "e", 21, 0, []store.TS{10, 11, 12, 13, 20, 21}},
		{"c", "e", 99, 98, []store.TS{13, 98, 99}},
		{"bb", "c", 999, 0, []store.TS{102}},
		{"e", "f", 999, 0, nil},
	} {
		seen := map[store.TS]bool{}
		f.ok(scanner.ScanWrites([]byte(c.lower), []byte(c.upper), c.through, func(ts store.TS) (bool, error) {
			seen[ts] = true
			return ts > c.floor, nil
		}))
		if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, c.want) {
			t.Errorf("writes of [%q, %q) through %d: %v, want %v", c.lower, c.upper, c.through, got, c.want)
		}
	}
	stop := errors.New("stop")
	if err := scanner.ScanWrites([]byte("a"), nil, 999, func(store.TS) (bool, error) { return true, stop }); !errors.Is(err, stop) {
		t.Errorf("a scan that was stopped: %v", err)
	}
}
