package fair

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestOneUploaderLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, size := range []int{1, 30, 50, 1000} {
			u, admitted := NewUploads(100), 0
			for u.TryBegin(Named("greedy"), size) != nil {
				admitted++
			}
			if admitted == 0 || u.TryBegin(Named("other"), size) == nil {
				t.Errorf("no room after %d uploads of %d bytes", admitted, size)
			}
		}
	})
}

func TestSlowUploadCountsAgainOnceItHasArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := NewUploads(100)
		slow := u.TryBegin(Named("slow"), 50)
		u.TryBegin(Named("unanswered"), 50).Arrived(50)
		u.Begin(t.Context(), Named("other"), 50).End()
		slow.Arrived(50)
		if u.TryBegin(Named("other"), 1) != nil {
			t.Error("unanswered uploads do not count")
		}
		slow.End()
		if u.TryBegin(Named("other"), 1) == nil {
			t.Error("an answered upload counts")
		}
	})
}

func TestUploadOvertakesStalledOnes(t *testing.T) {
	for _, senders := range []int{1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			u := NewUploads(100)
			var begun atomic.Int64
			for i := range 100 {
				go func() {
					u.Begin(t.Context(), Named(strconv.Itoa(i%senders)), 50)
					begun.Add(1)
				}()
			}
			synctest.Wait()
			u.Begin(t.Context(), Named(strconv.Itoa(100%senders)), 50)
			if n := begun.Load(); n > 5 {
				t.Errorf("it waited for %d stalled uploads", n)
			}
		})
	}
}

func TestStalledUploadsUseSpareMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := NewUploads(100).WithSpare(10 * 50)
		for round := range int64(2) {
			var stalled []*Upload
			for range 12 { // ten fit, and the last waits until the eleventh expires
				stalled = append(stalled, u.Begin(t.Context(), Named("a"), 50))
			}
			if n := u.slow.Load() - round; n != 1 {
				t.Errorf("round %d: %d uploads kept their turns until they expired, want 1", round, n)
			}
			for _, p := range stalled {
				p.End()
			}
		}
	})
}
