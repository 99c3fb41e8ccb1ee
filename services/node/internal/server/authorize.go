package server

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/wire"
)

// A request is authorized twice. The stage authorize refuses it before it waits, reads or takes a slot, so that
// neither the time nor the text of the refusal depends on the data. The second check uses the state
// that answers it, since rights may change meanwhile: Permitted for a read, the applier for a write.

// Precheck is Permitted without reading the store: it leaves out the keys of leases.
func (r *request) Precheck(users *auth.View) error {
	if users == nil {
		return nil
	}
	q := r.Parsed
	switch ask := q.Ask.(type) {
	case *kvpb.Batch, *kvpb.LoginRequest: // the parts of a batch are requests of their own
		return nil
	case *kvpb.AuthChangeRequest:
		hashes := slices.ContainsFunc(wire.Logins(ask), func(l *kvpb.Login) bool { return l.Password != "" })
		// Enabling authentication closes the sender's connection, so its retry must get the original reply.
		enables := slices.ContainsFunc(ask.Changes, func(c *kvpb.AuthChange) bool { return c.GetEnable() != nil })
		if users.OwnLogin(q.Principal, ask) != nil || (q.MsgID != "" && (enables || !hashes)) {
			return nil
		}
	}
	switch {
	case q.Entry == nil:
		return r.permit(users, users.PermitKeys)
	case q.MsgID != "":
		// It may repeat a write that took effect before the right was lost, and must then get the
		// original reply: see deny.
		return nil
	}
	return users.PermitKeys(q.Principal, auth.OfCommand(q.Command))
}

// denied completes Precheck for a write with a message id.
func (r *request) denied(users *auth.View) error {
	q := r.Parsed
	if users == nil || q.MsgID == "" || users.OwnLogin(q.Principal, q.Command.GetAuth()) != nil {
		return nil
	}
	return users.PermitKeys(q.Principal, auth.OfCommand(q.Command))
}

// deny answers a write that is denied, without a log entry. If it repeats one that was applied, it
// gets the original reply. An attempt that took effect precedes the loss of the right in the log, so
// a state that denies the write has its id.
func deny(r *request, denial error) {
	if !r.current {
		r.catchUp(func() { write(r) })
		return
	}
	r.server.Raft.Recall(r.Parsed.Command, func(res mvcc.Result, found bool, err error) {
		if found {
			r.Done(res)
			return
		}
		r.Fail(cmp.Or(elsewhere(err), denial))
	})
}

// Permitted returns an *api.Error if the principal may not make the request as of p.
func (r *request) Permitted(p *mvcc.Published) error {
	if r.Parsed == nil || p.Judge == nil {
		return nil
	}
	return r.permit(p.Judge, p.Permit)
}

func (r *request) permit(users *auth.View, check func(principal string, needs []auth.Need) error) error {
	if users.LoginOutdated(r.Parsed.Principal, r.stamp.AuthRevision) {
		return auth.ErrLoginOutdated
	}
	gatewayItself := r.From == auth.Gateway && r.Parsed.Principal == auth.Anonymous
	switch ask := r.Parsed.Ask.(type) {
	case *kvpb.AuthListRequest:
		return users.MayList(r.Parsed.Principal, ask.User, ask.Role)
	case *kvpb.FeedRequest, *kvpb.StatusRequest, *kvpb.AuthStatusRequest, *kvpb.LoginRequest, *kvpb.GatewayRequest:
		if gatewayItself {
			return nil
		}
	case *kvpb.RangeAtRequest:
		if gatewayItself && len(r.Parsed.Needs()) == 0 { // it only asks whether a revision exists
			return nil
		}
	}
	return check(r.Parsed.Principal, r.Parsed.Needs())
}

// whenPermitted runs next if the node's state permits the request. It uses a read worker, because the
// check may read the keys of a lease.
func whenPermitted(r *request, next func()) {
	if r.server.Raft.State().Judge == nil {
		next()
		return
	}
	r.onState = func(p *mvcc.Published) {
		switch err := r.refusalOrRepeat(r.Permitted(p)); err {
		case nil:
			next()
		case errRepeat:
			r.catchUp(func() { whenPermitted(r, next) })
		default:
			r.Fail(err)
		}
	}
	r.server.Raft.Await(member.Awaited{Reads: []replica.Read{{Deadline: r.deadline, Tag: r}}})
}
