package server

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/internal/requestlog"
	"github.com/kvorum/kvorum/services/node/wire"
)

func TestSender(t *testing.T) {
	inBatch := part{in: &batch{request: &request{sender: fair.Named("batch")}}}
	behind := nats.Header{api.HeaderSender: {"10.0.0.1:1"}}
	for _, c := range []struct {
		principal string
		header    nats.Header
		part      part
		want      string
	}{
		{auth.Anonymous, nil, part{}, "_INBOX.a"},
		{auth.Anonymous, behind, part{}, "10.0.0.1:1"},
		{auth.Anonymous, behind, inBatch, "10.0.0.1:1"},
		{auth.Anonymous, nil, inBatch, "batch"},
		{auth.Gateway, behind, part{}, "10.0.0.1:1"},
		{"7", behind, inBatch, "7"},
	} {
		r := &request{Request: requestlog.Request{Msg: &nats.Msg{Header: c.header}, ReplyTo: "_INBOX.a.1"}, part: c.part}
		r.identify(c.principal)
		if r.sender.Name != c.want {
			t.Errorf("%+v: the sender is %q", c, r.sender.Name)
		}
	}
}

// admitter admits requests to the pools of one node.
type admitter struct {
	out   *responder
	users *auth.View
}

func (a admitter) admit(principal, subject, body string) (*request, error) {
	r := &request{Request: requestlog.Request{Msg: &nats.Msg{Data: []byte(body)}}, out: a.out}
	return r, r.admit(wire.Find(subject), principal, a.users)
}

// flood admits requests until one is refused.
func (a admitter) flood(t *testing.T, principal, subject, body string) (all []*request) {
	t.Helper()
	for {
		r, err := a.admit(principal, subject, body)
		if err != nil {
			if api.KindOf(err) != api.KindOverloaded {
				t.Fatal(err)
			}
			return all
		}
		all = append(all, r)
	}
}

func newAdmitter() admitter {
	state := auth.NewState()
	state.Settings.Enabled, state.Users[auth.Root] = true, &command.AuthUser{Id: 1, Roles: []string{auth.Root}}
	return admitter{&responder{pools: newPools()}, auth.NewView(state)}
}

func TestFloodLeavesRoomForOthers(t *testing.T) {
	for _, subject := range []string{api.SubjectPut + "k", api.SubjectGet + "k", api.SubjectBatchLeader} {
		a := newAdmitter()
		flood := a.flood(t, "2", subject, strings.Repeat("x", 10_000))
		pool, last := flood[0].admitted.pool, flood[len(flood)-1]
		if pool.Used() < writeBytesShare-last.admitted.bytes || last.Priority() != replica.Bulk {
			t.Errorf("%s: a lone sender gets %d bytes, and priority %d", subject, pool.Used(), last.Priority())
		}
		other, err := a.admit("3", subject, "")
		if err != nil || other.Priority() != replica.Light {
			t.Fatalf("%s: another sender gets %v, and priority %d", subject, err, other.Priority())
		}
		for _, r := range append(flood, other, other) {
			r.leave()
		}
		if pool.Used() != 0 {
			t.Errorf("%s: %d bytes were not released", subject, pool.Used())
		}
	}
}

// Whatever bulk traffic takes, even that of the same user, some requests are still admitted.
func TestReservedCapacity(t *testing.T) {
	a, put := newAdmitter(), api.SubjectPut+"k"
	for user := range 50 {
		a.flood(t, strconv.Itoa(2+user), put, "")
	}
	for _, c := range [][2]string{{api.SubjectUnlock + "l", ""}, {api.SubjectLeaseRevoke, ""}, {api.SubjectMemberList, ""}, {api.SubjectDeleteRange, "\n\x12l/00000000000000ab"}} {
		if r, err := a.admit("2", c[0], c[1]); err != nil || r.Priority() != replica.Urgent {
			t.Errorf("%s: %v, priority %d", c[0], err, r.Priority())
		}
	}
	a.flood(t, "2", api.SubjectLeaseRevoke, "")
	if r, err := a.admit("2", api.SubjectLeaseKeepAlive, ""); err != nil || r.Priority() != replica.Urgent {
		t.Errorf("a renewal: %v, priority %d", err, r.Priority())
	}
	for principal, admitted := range map[string]bool{"1": true, auth.System: true, "99": false} {
		if _, err := a.admit(principal, put, ""); (err == nil) != admitted {
			t.Errorf("a put of %s: %v", principal, err)
		}
	}
}

// Earlier releases let one client wait for so many locks.
func TestLoneSenderKeepsItsWaits(t *testing.T) {
	waits := newPools().waits
	for i := range 16_384 {
		if _, ok := waits.Take(fair.Named("app"), requestBytes); !ok {
			t.Fatalf("refused after %d", i)
		}
	}
}

func TestRefusalDelay(t *testing.T) {
	past, other := api.Errorf(api.KindQuotaExceeded, "full"), api.Errorf(api.KindCompareFailed, "differs")
	const quarter = refusedBytesPerSecond / 4
	for name, c := range map[string]struct {
		errs            []*api.Error // several make a batch
		writes, batches int64        // what the sender holds
		timeout, want   time.Duration
	}{
		"in proportion to the sender's writes": {[]*api.Error{past}, quarter, 0, time.Hour, time.Second / 4},
		"at most a second":                     {[]*api.Error{past}, writeBytesShare, 0, time.Hour, time.Second},
		"within the client's timeout":          {[]*api.Error{past}, writeBytesShare, 0, time.Second, time.Second / 2},
		"not for another error":                {[]*api.Error{other}, quarter, 0, time.Hour, 0},
		"not after a success":                  {[]*api.Error{nil}, quarter, 0, time.Hour, 0},
		"a refused batch":                      {[]*api.Error{past, past}, quarter, quarter, time.Hour, time.Second / 4},
		"one of many batches":                  {[]*api.Error{past, past}, quarter, 2 * quarter, time.Hour, time.Second / 2},
		"not a batch with a success":           {[]*api.Error{past, nil, past}, quarter, 0, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) { // with virtual time
			began, out, replies := time.Now(), newTestReads().out, make(chan *nats.Msg, 1)
			holding := func(own int64) *request {
				m := &nats.Msg{Subject: api.SubjectPut + "a", Reply: "_INBOX.a"}
				return &request{
					Request: requestlog.Request{Msg: m, Began: began, Parsed: must.Get(wire.Find(m.Subject).Parse(m, ""))},
					out:     out, local: replies, timeout: c.timeout, admitted: admission{own: own, bytes: requestBytes},
				}
			}
			n := len(c.errs)
			b := &batch{request: holding(c.batches), answers: make([]*kvpb.BatchPart, n), held: make([]held, n)}
			b.left.Store(int64(n))
			for i, e := range c.errs {
				r := holding(c.writes)
				if n > 1 {
					r.part = part{b, i}
				}
				r.Done(mvcc.Result{Response: &kvpb.PutResponse{}, Err: e})
			}
			<-replies
			if time.Since(began) != c.want {
				t.Errorf("%s: %v, want %v", name, time.Since(began), c.want)
			}
		})
	}
}

// Delayed refusals slow down their sender, and leave the pool to the others.
func TestPenaltyHoldsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := admitter{out: newTestReads().out}
		a.out.pools = newPools()
		value := strings.Repeat("x", 1<<20)
		for refused := 0; ; refused++ {
			r, err := a.admit("7", api.SubjectPut+"a", value)
			if err != nil {
				break
			}
			if refused > writeBytesShare>>20 {
				t.Fatal("a sender that does not wait for its refusals is not slowed down")
			}
			r.Parsed = must.Get(wire.Find(api.SubjectPut+"a").Parse(&nats.Msg{Subject: api.SubjectPut + "a"}, ""))
			r.Began, r.timeout = time.Now(), time.Hour
			r.Done(mvcc.Result{Err: api.Errorf(api.KindQuotaExceeded, "full")})
		}
		if used := a.out.pools.writes.Used(); used != 0 {
			t.Errorf("the delayed refusals hold %d bytes of the pool", used)
		}
		must.Get(a.admit("8", api.SubjectPut+"a", value))
		must.Get(a.admit("7", api.SubjectGet+"a", ""))
		time.Sleep(2 * time.Second) // virtual
		must.Get(a.admit("7", api.SubjectPut+"a", value))
	})
}
