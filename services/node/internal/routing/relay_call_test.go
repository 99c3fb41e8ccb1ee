package routing

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/wire"
)

func request(sender, subject string, bytes int, header nats.Header) RelayRequest {
	return RelayRequest{
		Op: wire.Find(subject), Msg: &nats.Msg{Subject: subject, Reply: "_INBOX.a.1", Header: header, Data: make([]byte, bytes)},
		Sender: fair.Named(sender), Stamp: stamp.Stamp{Floor: 7, AuthRevision: 3}, Source: &resend.Source{}, Timeout: time.Minute, LeaderWait: time.Minute,
	}
}

func TestWhatIsIdempotent(t *testing.T) {
	const put = api.SubjectPut + "a"
	noFloor, waiter := request("a", put, 1, nil), request("a", api.SubjectLock+"a", 1, nil)
	noFloor.Msg.Subject, waiter.Waits = natsbus.Stamped("node", "0-3")+put, true
	for name, c := range map[string]struct {
		RelayRequest
		want [3]bool // idempotent, may get an id, has got one
	}{
		"a put":                  {request("a", put, 1, nil), [3]bool{false, true, false}},
		"a large put":            {request("a", put, fair.LargeBytes+1, nil), [3]bool{false, true, false}},
		"a waiter":               {waiter, [3]bool{true, true, true}},
		"a put with an id":       {request("a", put, 1, nats.Header{"nats-msg-id": {"own"}}), [3]bool{true, true, false}},
		"a renewal":              {request("a", api.SubjectLeaseKeepAlive, 1, nil), [3]bool{true, true, false}},
		"a put without a floor":  {RelayRequest: noFloor},
		"a batch":                {RelayRequest: request("a", api.SubjectBatchLeader, 1, nil)},
		"a change of members":    {RelayRequest: request("a", api.SubjectMemberAdd, 1, nil)},
		"a change of the leader": {RelayRequest: request("a", api.SubjectMoveLeader, 1, nil)},
	} {
		t.Run(name, func(t *testing.T) {
			call := newRelayCall(c.RelayRequest, 1, &followerNode{})
			must.Equal(t, [3]bool{call.Idempotent, call.MayAddID, call.Request.record.AddedID != ""}, c.want)
		})
	}
}

// Otherwise each leader would give the request a newer id floor.
func TestUnmappedRequestGetsTheNodesStamp(t *testing.T) {
	got, _ := natsbus.CutStamp(newRelayCall(request("a", api.SubjectPut+"a", 1, nil), 1, nil).Request.record.Subject)
	must.Equal(t, got, "7-3")
}

func TestFloodLeavesRoomForOthers(t *testing.T) {
	for size, share := range map[int]int64{16_000: smallShare, 1 << 20: fair.BurstBytes()} {
		r := &Relay{small: fair.NewPool(smallShare), large: fair.NewPool(fair.BurstBytes())}
		flood, admitted := newRelayCall(request("flood", api.SubjectPut+"a", size, nil), 1, nil).Request, int64(0)
		for r.admit(&flood) {
			admitted += int64(size)
		}
		if admitted > share || admitted < share*9/10 {
			t.Errorf("%d bytes of requests of %d are admitted", admitted, size)
		}
		must.Equal(t, r.admit(&newRelayCall(request("other", api.SubjectPut+"a", size, nil), 1, nil).Request), true)
	}
}

func TestRetries(t *testing.T) {
	limited := api.Errorf(api.KindOverloaded, "x")
	limited.RetryAfter = time.Second
	for e, want := range map[*api.Error][3]resend.Outcome{
		api.Errorf(api.KindUnavailable, "x"): {resend.Refused, resend.Deferred, resend.Deferred},
		api.Errorf(api.KindOverloaded, "x"):  {resend.Refused, resend.Refused, resend.Deferred},
		api.Errorf(api.KindTimeout, "x"):     {resend.Uncertain, resend.Interrupted, resend.Interrupted},
		api.Errorf(api.KindNoSpace, "x"):     {resend.Refused, resend.Refused, resend.Refused},
		limited:                              {resend.Refused, resend.Refused, resend.Refused},
		mvcc.ErrFloorExpired:                 {resend.Uncertain, resend.Uncertain, resend.Uncertain},
	} {
		var got [3]resend.Outcome
		for _, retries := range []Retries{RetryNone, RetryUnavailable, RetryOverloaded} {
			got[retries] = (&relayCall{retries: retries}).take(&RelayRecord{Header: e.Header(), Data: e.Body()})
		}
		if got != want {
			t.Errorf("%v has the outcomes %v, not %v", e, got, want)
		}
	}
}

func TestOutcomes(t *testing.T) {
	for want, errs := range map[resend.Outcome][]error{
		resend.Deferred:    {member.ErrNoLeader("request")},
		resend.Interrupted: {lock.ErrMoved()},
		resend.Uncertain:   {mvcc.ErrFloorExpired, api.Errorf(api.KindInternal, "x")},
		resend.Failed:      {api.Errorf(api.KindCompareFailed, "x"), api.Errorf(api.KindQuotaExceeded, "x")},
		resend.Refused: {
			auth.ErrLoginOutdated, api.Errorf(api.KindOverloaded, "x"), api.Errorf(api.KindNoSpace, "x"), api.Errorf(api.KindUnavailable, "x"),
			api.Errorf(api.KindPermissionDenied, "x"),
		},
	} {
		for _, err := range errs {
			a, _ := wire.ErrorAnswer(err)
			if got, _ := outcomeOf(&RelayRecord{Header: a.Header, Data: a.Body}); got != want {
				t.Errorf("%v has the outcome %d, not %d", err, got, want)
			}
		}
	}
}
