package health

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
)

// While an examination hangs, pages start no other, and soon stop showing the last verdict.
func TestOldVerdictIsNotShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var x examiner
		results, started := make(chan diagnosis.Level, 1), 0
		get := func() (Report, bool) {
			ctx, cancel := context.WithTimeout(t.Context(), verdictWait)
			defer cancel()
			return x.get(ctx, nil, func() Report { started++; return Report{Level: <-results} })
		}
		results <- diagnosis.Healthy
		get()
		time.Sleep(verdictFresh)
		if _, ok := get(); !ok {
			t.Error("a recent verdict is not shown")
		}
		time.Sleep(verdictKept)
		if _, ok := get(); ok {
			t.Error("an old verdict is shown")
		}
		results <- diagnosis.Degraded
		if v, ok := get(); !ok || v.Level != diagnosis.Degraded || started != 2 {
			t.Errorf("got %v, %v after %d examinations", v.Level, ok, started)
		}
	})
}

func TestVerdictIsNotShownAfterAMemberHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var x examiner
		x.get(t.Context(), []Member{{Name: "a", Answers: true, Ready: true}}, func() Report { return Report{} })
		ctx, cancel := context.WithTimeout(t.Context(), verdictWait)
		defer cancel()
		finish := make(chan struct{})
		defer close(finish)
		if _, ok := x.get(ctx, []Member{{Name: "a"}}, func() Report { <-finish; return Report{} }); ok {
			t.Error("the verdict from before the failure is shown")
		}
	})
}
