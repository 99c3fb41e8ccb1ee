package node

import (
	"cmp"
	"context"
	"sync"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/node/internal/auditlog"
	"github.com/kvorum/kvorum/services/node/wire"
)

// audit decides what goes into the audit log, and attributes it to users.
type audit struct {
	node    *Node
	log     *auditlog.Log
	polls   auditlog.Polls
	pending sync.Map // of *request: unanswered, and may take effect
}

// newAudit returns nil for no path: nothing is written.
func newAudit(n *Node, path string) *audit {
	if path == "" {
		return nil
	}
	return &audit{node: n, log: auditlog.New(path, n.log)}
}

// run writes until ctx ends, and then what is left.
func (a *audit) run(ctx context.Context) {
	a.node.clients.OnRefusal(a.refused)
	a.write(ctx)
}

// write ends with the pending requests, which other members may still commit.
func (a *audit) write(ctx context.Context) {
	writing, stop := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		defer stop()
		for r := range a.pending.Range {
			a.answered(r.(*request), wire.Answer{}, api.Errorf(api.KindTimeout, "the node stopped"))
		}
	})
	a.log.Run(writing)
}

// submitted notes a request that is about to be handed to consensus.
func (a *audit) submitted(r *request) {
	if a != nil {
		a.pending.Store(r, nil)
	}
}

// answered records a request and its result.
func (a *audit) answered(r *request, answer wire.Answer, err error) {
	if a == nil {
		return
	}
	a.pending.Delete(r)
	if !a.wants(r, err) {
		return
	}
	principal, users := r.principal(), a.node.published().Judge
	if principal == auth.Gateway {
		principal = auth.Anonymous // its client has no valid token
	}
	if users.User(principal) == nil {
		users = r.users // the request may have deleted its user, or disabled authentication
	}
	rec := auditlog.Record{
		User: users.Name(principal), Secret: principal == auth.System, Operation: r.endpoint,
		Error: api.KindOf(err), Outcome: auditlog.OutcomeOf(err),
	}
	rec.Gateway = r.from == auth.Gateway
	if r.parsed != nil {
		rec.Describe(r.parsed, answer)
	}
	if leader := answer.Header.Get(api.HeaderNode); leader != "" {
		rec.Outcome, rec.Leader = auditlog.Forwarded, leader
	}
	a.log.Add(rec)
}

// wants excludes the node's own requests, and routine ones unless they were denied.
func (a *audit) wants(r *request, err error) bool {
	switch {
	case auditlog.OutcomeOf(err) == auditlog.Denied:
		return true
	case r.parsed == nil:
		return err != nil && r.clients() // rejected before or during parsing
	case r.parsed.Operation == nil:
		return false
	}
	switch ask := r.parsed.Ask.(type) {
	case *kvpb.FeedRequest:
		poll := auditlog.Poll{Principal: cmp.Or(r.parsed.Principal, r.from), Key: string(ask.Key), End: string(ask.RangeEnd)}
		return err == nil && r.parsed.Operation != wire.FeedFanout && a.polls.Due(poll, r.began)
	case *kvpb.Batch, *kvpb.StatusRequest, *kvpb.LeaseKeepAliveRequest:
		return false // the parts of a batch have their own records
	}
	return true
}

// connected records a login, or an attempt.
func (a *audit) connected(c natsbus.Credentials, user string, err error) {
	if a != nil {
		a.log.Add(auditlog.Record{
			User: user, Secret: c.Proven != "", Operation: "connect", Address: c.Address,
			Error: api.KindOf(err), Outcome: auditlog.OutcomeOf(err),
		})
	}
}

// refused records a subscription or message that the NATS server did not permit.
func (a *audit) refused(r natsbus.Refusal) {
	a.log.Add(auditlog.Record{
		User: a.node.published().Judge.Name(r.Principal), Secret: r.Principal == auth.System,
		Operation: r.Operation, Address: r.Address, Subject: r.Subject,
		Error: api.KindPermissionDenied, Outcome: auditlog.Denied,
	})
}
