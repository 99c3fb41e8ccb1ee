package wait

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitsEndWithTheirContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		q := NewQueue[int]()
		q.Put(1)
		q.Put(2)
		if got := q.Take(ctx); !slices.Equal(got, []int{1, 2}) || !Sleep(ctx, time.Second) || !Until(ctx, func() bool { return true }) {
			t.Errorf("a wait failed before the deadline; the queue gave %v", got)
		}
		if ticks := slices.Collect(Every(ctx, time.Second)); len(ticks) != 2 {
			t.Errorf("%d ticks in 2.5 s", len(ticks))
		}
		if q.Take(ctx) != nil || Sleep(ctx, time.Hour) || Until(ctx, func() bool { return false }) {
			t.Error("a wait succeeded after the deadline")
		}
		if err := Retry(ctx, time.Second, func() error { return io.EOF }); !errors.Is(err, io.EOF) {
			t.Errorf("Retry returned %v, not the last error", err)
		}
	})
}
