package fair

import (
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
