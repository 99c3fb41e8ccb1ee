package maintenance

import (
	"log/slog"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A write that does not fit is refused, whether what came before it is in the state yet or not.
func TestQuota(t *testing.T) {
	q := &quota{bytes: 1000, log: slog.New(slog.DiscardHandler)}
	look := func(size uint64) { q.sample(func() uint64 { return size }) }
	admit := func(what string, bytes int, want bool) {
		t.Helper()
		if got := q.admit(bytes, func() uint64 { return uint64(q.used.Load()) }); got != want || q.over.Load() == want {
			t.Errorf("%s: admitted %t, alarm %t", what, got, q.over.Load())
		}
	}
	look(0)
	admit("what fits", 600, true)
	admit("the same again, before the first is answered", 600, true)
	q.wrote(600)
	admit("another one after it", 600, false)
	admit("a small one, but the alarm lasts until somebody looks", 1, false)
	look(600)
	admit("beside what is in the state", 600, false)
	q.sample(func() uint64 { q.wrote(300); return 600 })
	admit("beside what was answered during the look", 200, false)
	look(600)
	admit("what fits exactly", 400, true)
	look(1001)
	admit("a state that is too large", 1, false)
	look(951)
	admit("too little room to end the alarm", 1, false)
	look(950)
	admit("room again", 50, true)
	if !new(quota).admit(1, nil) {
		t.Error("there is a bound without a quota")
	}
}

func TestSpaceReclaimedSinceTheLastSampleIsFree(t *testing.T) {
	q := &quota{bytes: 1000, log: slog.New(slog.DiscardHandler)}
	q.sample(func() uint64 { return 900 })
	must.Equal(t, q.admit(200, func() uint64 { return 100 }), true)
}
