package server

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// A request is authorized twice. First, the stage authorize checks it against users and roles. That happens before the request
// waits for data or reads keys, so that neither the timing nor the text of a refusal depends on the data. (For a write with a
// message id, the handler makes this first check.)
//
// Permissions can change after the first check, so the second check uses the state that answers the request. A read calls
// Permitted, and the state machine checks a write when it applies the command.

// Precheck is the first of a request's two authorizations. Unlike Permitted, it does not read the store, so it does not check the
// keys that are attached to a lease. It also lets a write pass if only a later check can decide about that write.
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
		// A change with passwords is checked here even if it has a message id, so that a refusal comes before the expensive
		// hashing. There are two exceptions. A change that enables authentication closes the client's connection, so its retry
		// must get the original reply. A user's change of their own login needs no role, and is verified by the handler.
		if users.OwnLogin(q.Principal, ask) != nil || (q.MsgID != "" && (enablesAuth(ask) || !hashes)) {
			return nil
		}
	}
	switch {
	case q.Entry == nil:
		return r.permit(users, users.PermitKeys)
	case q.MsgID != "":
		// The write may be the retry of an attempt that took effect before the permission was revoked, and must then get the
		// original reply. So the check is left to the function write, which calls request.denied and deny.
		return nil
	}
	return users.PermitKeys(q.Principal, auth.OfCommand(q.Command))
}

// denied makes the check that Precheck skips for a write with a message id. It returns the refusal, or nil.
func (r *request) denied(users *auth.View) error {
	q := r.Parsed
	if users == nil || q.MsgID == "" || users.OwnLogin(q.Principal, q.Command.GetAuth()) != nil {
		return nil
	}
	return users.PermitKeys(q.Principal, auth.OfCommand(q.Command))
}

// deny answers a write that has a message id and is not permitted, without adding a log entry. It first waits for the node to
// catch up with the leader, and calls write to check the permission again. If the write is the retry of an attempt that was
// applied, the client gets the original reply. Such an attempt precedes the revocation of the permission in the log, so a state
// that has the revocation also remembers the attempt's message id.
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

// Permitted returns an *api.Error if the principal may not make the request in the state p.
func (r *request) Permitted(p *mvcc.Published) error {
	if r.Parsed == nil || p.Judge == nil {
		return nil
	}
	return r.permit(p.Judge, p.Permit)
}

// permit authorizes a request. It refuses the request if the user's credentials have changed after the auth revision in the
// request's stamp, because the sender's login may then be outdated. Some types of request have rules of their own. For any other
// request, permit passes the required permissions to check.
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
		if gatewayItself && len(r.Parsed.Needs()) == 0 { // the gateway only asks whether a revision exists
			return nil
		}
	}
	return check(r.Parsed.Principal, r.Parsed.Needs())
}

// whenPermitted runs next if the node's state permits the request. Otherwise it fails the request, but if the state may be
// outdated, it first catches up with the leader and checks again. The check runs on a read worker, because it may read the keys
// of a lease.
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
