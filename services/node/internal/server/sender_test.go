package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/wire"
)

func TestSender(t *testing.T) {
	inBatch := &part{in: &batch{request: &request{}}}
	inBatch.in.ticket.SetSender(fair.Named("batch"))
	behind := nats.Header{api.HeaderSender: {"10.0.0.1:1"}}
	for _, c := range []struct {
		principal string
		header    nats.Header
		to        destination
		want      string
	}{
		{auth.Anonymous, nil, toBus{}, "_INBOX.a"},
		{auth.Anonymous, behind, toBus{}, "10.0.0.1:1"},
		{auth.Anonymous, behind, inBatch, "10.0.0.1:1"},
		{auth.Anonymous, nil, inBatch, "batch"},
		{auth.Gateway, behind, toBus{}, "10.0.0.1:1"},
		{"7", behind, inBatch, "7"},
	} {
		r := &request{Msg: &nats.Msg{Header: c.header}, ReplyTo: "_INBOX.a.1", to: c.to}
		if got := r.identify(c.principal).Name; got != c.want {
			t.Errorf("%+v: the sender is %q", c, got)
		}
	}
}

func TestPrivilegedPrincipals(t *testing.T) {
	state := auth.NewState()
	state.Settings.Enabled, state.Users[auth.Root] = true, &command.AuthUser{Id: 1, Roles: []string{auth.Root}}
	r := &request{Msg: &nats.Msg{}}
	for principal, want := range map[string]bool{"1": true, auth.System: true, "99": false, auth.Anonymous: false} {
		if got := r.privileged(principal, auth.NewView(state)); got != want {
			t.Errorf("%q: privileged is %t", principal, got)
		}
	}
}

func TestOnlyRefusalsByQuotasAreDelayed(t *testing.T) {
	past, other := api.Errorf(api.KindQuotaExceeded, "full"), api.Errorf(api.KindCompareFailed, "differs")
	for name, c := range map[string]struct {
		errs    []*api.Error // several make a batch
		delayed bool
	}{
		"a refused write":        {[]*api.Error{past}, true},
		"another error":          {[]*api.Error{other}, false},
		"a success":              {[]*api.Error{nil}, false},
		"a refused batch":        {[]*api.Error{past, past}, true},
		"a batch with a success": {[]*api.Error{past, nil, past}, false},
	} {
		synctest.Test(t, func(t *testing.T) { // with virtual time
			began, s, control, replies := time.Now(), newTestReads().server, limits.NewAdmission(), make(toGateway, 1)
			admitted := func() *request {
				m := &nats.Msg{Subject: api.SubjectPut + "a", Reply: "_INBOX.a"}
				r := &request{
					Msg: m, Began: began, Parsed: must.In(t).Get(wire.Find(m.Subject).Parse(m, "")),
					server: s, to: replies, timeout: time.Hour, ticket: control.Ticket(),
				}
				r.op, r.principal = r.Parsed.Operation, "7"
				must.OK(t, admit(r))
				return r
			}
			n := len(c.errs)
			b := &batch{request: admitted(), answers: make([]*kvpb.BatchPart, n), parts: make([]part, n)}
			b.left.Store(int64(n))
			for i, e := range c.errs {
				r := b.request
				if n > 1 {
					b.parts[i] = part{in: b, at: i}
					r = admitted()
					r.to = &b.parts[i]
				}
				r.Done(mvcc.Result{Response: &kvpb.PutResponse{}, Err: e})
			}
			if held := control.WriteBytes(); held != 0 {
				t.Errorf("%s: %d bytes are held after the results", name, held)
			}
			<-replies
			if delayed := time.Since(began) > 0; delayed != c.delayed {
				t.Errorf("%s: delayed is %t", name, delayed)
			}
		})
	}
}
