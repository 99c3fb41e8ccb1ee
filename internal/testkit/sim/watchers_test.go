package sim_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// Watches under the faults that matter to them. Seed 4 found that a node's
// newest events claimed to have the rest of a revision that they had dropped.
func TestWatches(t *testing.T) {
	var all sim.Report
	for seed := range uint64(14) {
		o := sim.Draw(seed, 30_000)
		o.KV, o.Leases, o.Locks, o.Watchers = 0, 0, 0, 2
		o.KeepRevisions = 20
		o.Faults = sim.Weights{Kill: 1, Pause: 1, PauseLong: 1, Partition: 1, FanoutKill: 2, FanoutPause: 3, FanoutCut: 4}
		if seed == 4 {
			o.Faults = sim.Weights{}
		}
		r, err := sim.Run(o)
		if err != nil {
			t.Errorf("%v\n%s", err, strings.Join(o.Flags(), " "))
		}
		all.Add(r)
		if testing.Short() && seed == 2 {
			return
		}
	}
	t.Logf("%+v", all)
	// What does not happen shows nothing.
	if all.Watches < 100 || all.Delivered < 1000 || all.Resumed < 50 || all.TooOld < 5 || all.Overflows < 50 ||
		all.Questions < 300 || all.CaughtUp < 300 || all.Backfills < 10 || all.StoreQuestions < 100 || all.Dropped < 20 || all.Missed < 20 {
		t.Errorf("too little happened: %+v", all)
	}
	if all.Streams < 300 || all.StoredPages < 20 || all.CompactedStreams == 0 || all.Subscriptions < 300 || all.Received < 5000 || all.Resent < 100 {
		t.Errorf("too little happened to streams: %+v", all)
	}
}

// A fan-out whose feed was compacted begins anew. It once took the page after the new
// beginning first, and then told of none of its events.
func TestFeedBeginsAnew(t *testing.T) {
	o := sim.Draw(70, 20_000)
	o.Nodes, o.KV, o.Leases, o.Locks, o.Watchers = 3, 0, 0, 0, 4
	o.KeepRevisions, o.CheckpointMillis, o.HarmMillis, o.HealCore = 20, 500, 100, 0
	o.NetMinMicros, o.NetMaxMicros, o.Faults = 50_000, 100_000, sim.Weights{FanoutCut: 1}
	r, err := sim.Run(o)
	if err != nil || r.FeedCompacted == 0 {
		t.Errorf("%v, %d new beginnings\n%s", err, r.FeedCompacted, strings.Join(o.Flags(), " "))
	}
}
