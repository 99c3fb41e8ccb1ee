package natskv

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fiveVoters has the leader a, a lagging c, a full d, a learner, and e, which hangs while hangs is set.
func fiveVoters(hangs *atomic.Bool) askMember {
	members := []*kvpb.Member{{Name: "a", Leader: true}, {Name: "b"}, {Name: "c"}, {Name: "d"}, {Name: "e"}, {Name: "learner", Learner: true}}
	for _, m := range members {
		m.Reachable = true
	}
	return func(ctx context.Context, node string) (*kvpb.StatusResponse, error) {
		n := &kvpb.StatusResponse{Leader: "a", Members: members, Ready: true, CommitIndex: 900, AppliedIndex: 900, StateBytes: 5000, FreeBytes: 95000}
		switch {
		case node == "c":
			n.AppliedIndex = 600
		case node == "d":
			n.QuotaBytes = 6000
		case node == "learner":
			return nil, errors.New("it is joining")
		case node == "e" && hangs.Load():
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return n, nil
	}
}

func TestSurveys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 3 * time.Second
		var hangs atomic.Bool
		hangs.Store(true)
		s := newMemberSurveyor("b", fiveVoters(&hangs), timeout)
		want := func(replicas int, want string, wait time.Duration) {
			t.Helper()
			began, got := time.Now(), ""
			for _, p := range must.In(t).Get(s.Survey(t.Context())).Cluster(replicas).Replicas {
				got += fmt.Sprintf("%s:%v:%d ", p.Name, p.Offline, p.Lag)
			}
			if waited := time.Since(began); got != want || waited != wait {
				t.Errorf("%d replicas: %q after %v, want %q after %v", replicas, got, waited, want, wait)
			}
		}
		want(3, "e:true:0 c:false:300 ", timeout)
		want(7, "e:true:0 c:false:300 b:false:0 d:false:0 ", 0)
		if used, limit := must.In(t).Get(s.Survey(t.Context())).Storage(); used != 5000 || limit != 6000 {
			t.Errorf("the storage is %d of %d", used, limit)
		}
		time.Sleep(2 * surveyReuseFor)
		want(2, "e:true:0 ", 0)

		time.Sleep(timeout + 2*memberSilentFor)
		hangs.Store(false)
		want(3, "c:false:300 b:false:0 ", 0)
	})
}
