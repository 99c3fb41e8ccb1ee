package relay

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
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/wire"
)

func request(sender, subject string, bytes int, header nats.Header) Request {
	return Request{
		Op: wire.Find(subject), Msg: &nats.Msg{Subject: subject, Reply: "_INBOX.a.1", Header: header, Data: make([]byte, bytes)},
		Sender: fair.Named(sender), Stamp: stamp.Stamp{Floor: 7, AuthRevision: 3}, Timeout: time.Minute,
	}
}

func poolsOnly() *Relay {
	return &Relay{unanswered: fair.NewPool(unansweredShare), kept: fair.NewPool(keptShare)}
}

func TestWhatIsKept(t *testing.T) {
	const put = api.SubjectPut + "a"
	noFloor := request("a", put, 1, nil)
	noFloor.Msg.Subject = natsbus.Stamped("node", "0-3") + put
	for name, c := range map[string]struct {
		Request
		kept, addsID bool
	}{
		"a put":                  {request("a", put, fair.LargeBytes, nil), true, true},
		"a lock":                 {request("a", api.SubjectLock+"a", 1, nil), true, true},
		"a put with an id":       {request("a", put, 1, nats.Header{"nats-msg-id": {"own"}}), true, false},
		"a renewal":              {request("a", api.SubjectLeaseKeepAlive, 1, nil), true, false},
		"a large put":            {request("a", put, fair.LargeBytes+1, nil), false, false},
		"an ordered put":         {request("a", put, 1, nats.Header{api.HeaderOrdered: {"true"}}), false, false},
		"a put without a floor":  {noFloor, false, false},
		"a batch":                {request("a", api.SubjectBatchLeader, 1, nil), false, false},
		"a change of members":    {request("a", api.SubjectMemberAdd, 1, nil), false, false},
		"a change of the leader": {request("a", api.SubjectMoveLeader, 1, nil), false, false},
	} {
		r := poolsOnly()
		call := r.admit(c.Request, 1)
		if kept, addsID := call.RepeatUntil != 0, call.Request.record.AddedID != ""; kept != c.kept || addsID != c.addsID {
			t.Errorf("%s: kept %t, with an added id %t", name, kept, addsID)
		}
		if r.release(&call.Request); r.kept.Used() != 0 || r.unanswered.Used() != 0 {
			t.Errorf("%s: memory is not given back", name)
		}
	}
}

// Otherwise each leader would give the request a newer id floor.
func TestUnmappedRequestGetsTheNodesStamp(t *testing.T) {
	got, _ := natsbus.CutStamp(poolsOnly().admit(request("a", api.SubjectPut+"a", 1, nil), 1).Request.record.Subject)
	if got != "7-3" {
		t.Errorf("the stamp is %q", got)
	}
}

func TestFloodLeavesRoomForOthers(t *testing.T) {
	const size = 16_000
	r, kept, admitted := poolsOnly(), 0, 0
	for ; admitted < 1e6; admitted++ {
		c := r.admit(request("flood", api.SubjectPut+"a", size, nil), 1)
		if c == nil {
			break
		}
		if c.RepeatUntil != 0 {
			kept++
		}
	}
	if kept == 0 || kept*size > keptShare || admitted <= kept || admitted*size > unansweredShare {
		t.Errorf("%d requests are admitted, and %d kept", admitted, kept)
	}
	if c := r.admit(request("other", api.SubjectPut+"a", size, nil), 1); c == nil || c.RepeatUntil == 0 {
		t.Errorf("another sender's request is not kept: %+v", c)
	}
}

func TestOutcomes(t *testing.T) {
	for want, errs := range map[resend.Outcome][]error{
		resend.NotLeader:   {member.ErrNoLeader("request")},
		resend.Interrupted: {lock.ErrMoved()},
		resend.Uncertain:   {mvcc.ErrFloorExpired, api.Errorf(api.KindInternal, "x")},
		resend.Failed:      {api.Errorf(api.KindCompareFailed, "x"), api.Errorf(api.KindQuotaExceeded, "x")},
		resend.Refused: {
			auth.ErrLoginOutdated, api.Errorf(api.KindOverloaded, "x"), api.Errorf(api.KindNoSpace, "x"), api.Errorf(api.KindUnavailable, "x"),
			api.Errorf(api.KindPermissionDenied, "x"),
		},
	} {
		for _, err := range errs {
			if a, _ := wire.ErrorAnswer(err); outcomeOf(a.Header, a.Body) != want {
				t.Errorf("%v has the outcome %d, not %d", err, outcomeOf(a.Header, a.Body), want)
			}
		}
	}
}
