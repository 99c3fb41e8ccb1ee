package audit

import (
	"cmp"
	"context"
	"log/slog"
	"sync"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Log attributes requests to users and records them. A nil Log records nothing.
type Log struct {
	log     *fileLog
	users   func() *auth.View
	polls   repeatedPolls
	pending sync.Map // a set of the unanswered *Request that may take effect
}

// NewLog returns a Log that appends to the file at path. It returns nil, which records nothing, if path is empty.
func NewLog(path string, users func() *auth.View, log *slog.Logger) *Log {
	if path == "" {
		return nil
	}
	return &Log{log: newFileLog(path, log), users: users}
}

// Run writes the audit log until ctx ends. Then it records the requests that are still unanswered, because other members may
// still commit them.
func (a *Log) Run(ctx context.Context) {
	writing, stop := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		defer stop()
		for r := range a.pending.Range {
			a.Answered(r.(*Request), wire.Answer{}, api.Errorf(api.KindTimeout, "the node stopped"))
		}
	})
	a.log.Run(writing)
}

// Submitted remembers a request that is about to be handed to Raft, so that Run can record it if the node stops before answering
// it.
func (a *Log) Submitted(r *Request) {
	if a != nil {
		a.pending.Store(r, nil)
	}
}

// Answered records a request and its result.
func (a *Log) Answered(r *Request, answer wire.Answer, err error) {
	if a == nil {
		return
	}
	a.pending.Delete(r)
	if !a.wants(r, err) {
		return
	}
	principal, users := r.principal(), a.users()
	if principal == auth.Gateway {
		principal = auth.Anonymous // the gateway's client has no valid token
	}
	if users.User(principal) == nil {
		users = r.Users // the request may have deleted its user, or disabled authentication
	}
	rec := logRecord{
		User: users.Name(principal), Secret: principal == auth.System, Gateway: r.From == auth.Gateway,
		Operation: r.Endpoint, Error: api.KindOf(err), Outcome: outcomeOf(err),
	}
	if r.Parsed != nil {
		rec.Describe(r.Parsed, answer)
	}
	a.log.Add(rec)
}

// wants reports whether a request belongs in the audit log. Routine requests, such as lease renewals, are recorded only if they
// were denied.
func (a *Log) wants(r *Request, err error) bool {
	switch {
	case r.Own:
		return false
	case outcomeOf(err) == outcomeDenied:
		return true
	case r.Parsed == nil:
		return err != nil && r.fromClient() // rejected before or during parsing
	}
	switch ask := r.Parsed.Ask.(type) {
	case *kvpb.FeedRequest:
		poll := repeatedPoll{Principal: cmp.Or(r.Parsed.Principal, r.From), Key: string(ask.Key), End: string(ask.RangeEnd)}
		return err == nil && r.Parsed.Operation != wire.FeedFanout && a.polls.Due(poll, r.Began)
	case *kvpb.AuthStatusRequest:
		return r.Parsed.Principal != auth.Anonymous // gateways ask every second
	case *kvpb.Batch, *kvpb.StatusRequest, *kvpb.LeaseKeepAliveRequest, *kvpb.GatewayRequest:
		return false // the parts of a batch have their own records
	}
	return true
}

// Connected records a login, or an attempt.
func (a *Log) Connected(c natsbus.Credentials, user string, err error) {
	if a != nil {
		a.log.Add(logRecord{
			User: user, Secret: c.Proven != "", Operation: "connect", Address: c.Address,
			Error: api.KindOf(err), Outcome: outcomeOf(err),
		})
	}
}

// Refused records a subscription or message that the NATS server did not permit.
func (a *Log) Refused(r natsbus.Refusal) {
	a.log.Add(logRecord{
		User: a.users().Name(r.Principal), Secret: r.Principal == auth.System,
		Operation: r.Operation, Address: r.Address, Subject: r.Subject,
		Error: api.KindPermissionDenied, Outcome: outcomeDenied,
	})
}
