package fanout_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func endOfRevision(n int64) *kvpb.Position { return &kvpb.Position{Revision: n, Sub: api.End(n).Sub} }

// afterPuts is a snapshot in which keys[i] was put in revision i+2.
func afterPuts(l fanout.Limits, keys ...string) *fanout.Snapshot {
	r := fanout.NewLog(l, api.End(1))
	for i, key := range keys {
		revision := int64(i) + 2
		r.Add(&kvpb.FeedResponse{Compacted: revision, Through: endOfRevision(revision), Events: []*kvpb.Event{put(key, revision, 0, true)}})
	}
	return r.Snapshot()
}

func TestConfirm(t *testing.T) {
	s := afterPuts(fanout.Limits{}, "/a/1", "/b/1", "/a")
	for _, c := range []struct {
		key, end string
		last     int64 // the lowest revision since which it is unchanged
	}{
		{"/a/1", "", 2}, {"/a/", "/a0", 2}, {"/a/0", "/a/5", 2}, {"/b/", "/b0", 3}, {"/a", "", 4},
		{"/never", "", 1}, {"", "", 4}, {"/a/", "\x00", 4}, {"/", "0", 4},
	} {
		var ranges []*kvpb.SyncRange
		for _, since := range []int64{c.last, c.last - 1} {
			ranges = append(ranges, &kvpb.SyncRange{Key: []byte(c.key), RangeEnd: []byte(c.end), Since: endOfRevision(since)})
		}
		if got := s.Confirm(ranges).Changed; !slices.Equal(got, []int64{1}) {
			t.Errorf("%+v: changed %v, want [1]", c, got)
		}
	}
}

// No range is confirmed over one of its events, whatever the keys and the table's size.
func TestConfirmNeverHidesAnEvent(t *testing.T) {
	parts := []string{"/", "/", "/a/", "a", "0", ".", "\x00", "\xff", "~", strings.Repeat("/d", 15), strings.Repeat("y", 1021)}
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		keys := []string{"/", "a"}
		for range 30 {
			keys = append(keys, keys[rng.IntN(len(keys))]+parts[rng.IntN(len(parts))])
		}
		s := afterPuts(fanout.Limits{Prefixes: 8 << rng.IntN(8)}, keys...)
		for _, key := range keys {
			for _, end := range []string{"", "\x00", key[:len(key)-1] + "0", key + "\xff", keys[rng.IntN(len(keys))]} {
				r := fanout.Range{Key: []byte(key), End: []byte(end)}
				for i, written := range keys {
					ask := []*kvpb.SyncRange{{Key: r.Key, RangeEnd: r.End, Since: endOfRevision(int64(i) + 1)}}
					if r.Contains([]byte(written)) && len(s.Confirm(ask).Changed) == 0 {
						t.Fatalf("seed %d: [%q, %q) is confirmed over a put of %q", seed, key, end, written)
					}
				}
			}
		}
	}
}

func put(key string, revision, sub int64, last bool) *kvpb.Event {
	return &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte(key), Value: []byte("v"), CreateRevision: revision,
		ModRevision: revision, Version: 1, Lease: 0xf7f3a}, Sub: sub, Last: last}
}
