package longlived

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// stateAfter applies n steps, without the changes for which lost is true.
func stateAfter(s *sequence, n int64, lost func(change) bool) (kvs []*kvpb.KeyValue) {
	state := map[string]*kvpb.KeyValue{}
	for i := range n {
		for _, c := range slices.DeleteFunc(s.step(i+1), lost) {
			state[c.key] = &kvpb.KeyValue{Key: []byte(c.key), Value: c.value, Version: state[c.key].GetVersion() + 1}
			if c.value == nil {
				delete(state, c.key)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(state)) {
		kvs = append(kvs, state[key])
	}
	return kvs
}

func TestCheckState(t *testing.T) {
	const n = 2 * liveItems
	s := &sequence{prefix: "/s/", headBytes: 20}
	s.acknowledged.Store(n)
	nothing := func(change) bool { return false }
	corrupt := stateAfter(s, n, nothing)
	corrupt[5].Value[itemBytes-1]++
	for name, c := range map[string]struct {
		kvs   []*kvpb.KeyValue
		wrong bool
	}{
		"current":         {stateAfter(s, n, nothing), false},
		"write in flight": {stateAfter(s, n+1, nothing), false},
		"never written":   {stateAfter(s, n+2, nothing), true},
		"stale":           {stateAfter(s, n-1, nothing), true},
		"empty":           {nil, true},
		"corrupt value":   {corrupt, true},
		"lost put":        {stateAfter(s, n, func(c change) bool { return c.key == s.item(n).key }), true},
		"resurrected key": {stateAfter(s, n, func(c change) bool { return c.key == s.item(3).key && c.value == nil }), true},
	} {
		if _, err := s.checkState(c.kvs, n); errors.Is(err, errViolation) != c.wrong {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestGroupReportsStallsAndViolations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := make(chan error, 1)
		g := NewGroup(t.Context(), func(err error) { failed <- err })
		defer g.Stop()
		expiry := time.Now().Add(time.Minute)
		g.Repeat("healthy", time.Second, func(context.Context) error { return nil })
		g.Repeat("expiring", time.Second, func(context.Context) error {
			if time.Now().Before(expiry) {
				return nil
			}
			return errors.New("token expired")
		})
		g.Repeat("stale", 2*time.Minute, func(context.Context) error { return violationf("old value") })
		if err := <-failed; !strings.Contains(err.Error(), "stale") {
			t.Errorf("failure: %v", err)
		}
		if err := g.AdvancedSince(expiry); err == nil || !strings.Contains(err.Error(), "token expired") || strings.Contains(err.Error(), "healthy") {
			t.Errorf("stalls: %v", err)
		}
	})
}
