package filesync

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// script is a source that changes at the given seconds after its start.
type script struct {
	start   time.Time
	changes []int
}

func (s *script) Keys(context.Context) (keyset.Set, error) { return keyset.New(2, nil), nil }

func (s *script) Wait(ctx context.Context) error {
	var change <-chan time.Time
	if len(s.changes) > 0 {
		change = time.After(time.Duration(s.changes[0])*time.Second - time.Since(s.start))
	}
	select {
	case <-change:
		s.changes = s.changes[1:]
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestFollowerSchedule(t *testing.T) {
	debounce := Debounce{3 * time.Second, 9 * time.Second}
	for name, c := range map[string]struct {
		Schedule
		changes  []int
		failures int
		want     string
	}{
		"every change": {changes: []int{1, 2}, want: "[0s 1s 2s]"},
		"a burst":      {Schedule{Debounce: debounce}, []int{1, 2, 4, 20}, 0, "[0s 7s 23s]"},
		"no pause":     {Schedule{Debounce: debounce}, []int{1, 3, 5, 7, 9, 11, 13}, 0, "[0s 10s 16s]"},
		"interval":     {Schedule{Interval: 40 * time.Second}, []int{5}, 0, "[0s 5s 45s 1m25s]"},
		"retries":      {failures: 7, want: "[0s 1s 3s 7s 15s 31s 1m1s 1m31s]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second)
			defer cancel()
			var updates []time.Duration
			source, logged := &script{time.Now(), c.changes}, 0
			c.Logf = func(string, ...any) { logged++ }
			err := c.Follow(ctx, source, func(context.Context, keyset.Set) error {
				updates = append(updates, time.Since(source.start))
				if len(updates) <= c.failures {
					return errors.New("failed")
				}
				return nil
			})
			if fmt.Sprint(updates) != c.want || !errors.Is(err, context.DeadlineExceeded) || logged != min(c.failures, 1) {
				t.Errorf("%s: updates at %v, want %s; %d logged; %v", name, updates, c.want, logged, err)
			}
		})
	}
}

func TestParseDebounce(t *testing.T) {
	for text, want := range map[string]string{"": "{0s 0s}", "1s:10s": "{1s 10s}", "2s": "{2s 8s}", "2s:1s": "", "-1s:1s": "", "1s:": "", "5": "", ":1s": ""} {
		if d, err := ParseDebounce(text); (err != nil) != (want == "") || err == nil && fmt.Sprint(d) != want {
			t.Errorf("%q: %v, %v", text, d, err)
		}
	}
}
