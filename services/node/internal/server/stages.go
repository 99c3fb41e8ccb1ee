package server

import (
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/wire"
)

// A stage is one step of a request. It returns nil to pass the request to the next stage, errRepeat, errHandedOver, or the error
// that refuses the request. A stage must not block.
type stage func(*request) error

var (
	// errRepeat makes request.advance run the same stage again once the node has caught up with the leader.
	errRepeat = errors.New("the stage must be repeated with a current state")
	// errHandedOver says that other code now owns the request, possibly on another goroutine.
	errHandedOver = errors.New("the request continues elsewhere")
)

// stages returns the stages of a request, in their order. The stages that limit a sender come early, so that a flood of requests
// is refused cheaply. The stages that depend on the stored keys come after authorize.
//
// For example, a put passes the stages like this. A function in sources.go fills in a request and calls advance, which normally
// runs all stages on the goroutine that received the message. That keeps the order of a connection's writes. The last stage calls
// the handler write, which proposes the command to the Raft node. When the command has been applied, the Raft node calls
// request.Done, which releases the resources that the stages have reserved and sends the reply.
func stages() []stage {
	return []stage{
		queue,
		authenticate,
		admit,
		requireVersion,
		parse,
		checkStamp,
		limitRate,
		authorize,
		reserve,
		handle,
	}
}

// advance runs the stages of a request, from r.stage on, until one of them refuses the request, makes it wait or
// hands it over.
func (r *request) advance() {
	err := r.server.stages[r.stage](r)
	for err == nil {
		r.stage++
		err = r.server.stages[r.stage](r)
	}
	switch err {
	case errHandedOver:
	case errRepeat:
		r.catchUp(r.advance)
	default:
		r.Fail(err)
	}
}

// queue makes a large write wait while too many other large writes are in progress. The later writes of the same connection then
// wait behind it. The parts of a batch do not wait, because the batch as a whole has passed this stage.
func queue(r *request) error {
	if r.batch() != nil || !r.server.admission.MayWait(r.unparsed()) {
		return nil
	}
	queued, err := r.ticket.Queue(limits.Write{
		Request:  r.unparsed(),
		Source:   limits.WriteSource{Principal: r.From, Connection: r.connection()},
		Identify: func() fair.Sender { return r.identify(r.From) },
		Dispatch: func() { leaveQueue(r) },
	})
	if queued {
		return errHandedOver
	}
	return err
}

var errBurstWait = api.Errorf(api.KindOverloaded, "the write has waited too long behind other large writes: try again later")

// leaveQueue resumes a write that has waited in the queue of large writes (see the stage queue).
func leaveQueue(r *request) {
	if mayWaitLong(r.op, r.Msg.Header, r.AddedID) {
		waited := min(time.Since(r.Began), burstWaitMax)
		r.timeout, r.deadline = r.timeout+waited, r.deadline+int64(waited)
	}
	if r.deadline <= r.server.Raft.Now() {
		r.Fail(errBurstWait)
		return
	}
	r.stage++
	r.advance()
}

// mayWaitLong reports whether the time that a write spends behind other writes is added to its deadline. That is so if the client has
// set no timeout. It is not so for a write with a message id, or for a batch, whose parts may have message ids. Such a write may be a
// retry, which must run while the id of its earlier attempt is still remembered. A relay's id does not count, because its client has
// sent none.
func mayWaitLong(op *wire.Operation, h nats.Header, addedID bool) bool {
	return op.Name != "batch-leader" && (h[api.HeaderMsgID] == nil || addedID) && h[api.HeaderTimeout] == nil
}

// authenticate finds the principal of the request. A token that this node cannot verify may be newer than the node's state. So
// before the request is refused, the node catches up with the leader and repeats this stage once.
func authenticate(r *request) (err error) {
	r.state = r.server.Raft.State() // read first, so that it is not newer than the state that verifies the token
	r.Users = r.state.Judge
	r.principal, err = r.server.Auth.Principal(r.From, r.Msg.Header, r.Msg.Subject == api.SubjectLogin)
	if err == nil {
		return nil
	}
	// The request takes memory while it waits for the node to catch up, so it is admitted first, as if it were anonymous.
	if err := admit(r); err != nil {
		return err
	}
	return r.refusalOrRepeat(err)
}

// admit charges the request's memory to its sender, and refuses the request if the sender has used up its share. It
// precedes parse, because parsing takes time and more memory.
func admit(r *request) error {
	users := r.server.Raft.State().Judge
	r.ticket.SetSender(r.identify(r.principal))
	return r.ticket.Admit(r.unparsed(), func() bool { return r.privileged(r.principal, users) })
}

// parse decodes and validates the request, and encodes the command of a write. It refuses a part of a batch that must be sent by
// itself, such as a request that may wait. It also refuses credentials on a connection that is still anonymous although
// authentication is enabled.
func parse(r *request) (err error) {
	r.Parsed, err = r.op.ParseWithin(r.Msg, r.principal, r.server.Limits, r.server.Raft.State().Roster)
	if err != nil {
		return err
	}
	if r.batch() != nil && r.Parsed.Alone() {
		return api.Errorf(api.KindBadRequest, "%s is not allowed in a batch: send it by itself", r.Msg.Subject)
	}
	// Anonymous clients share a NATS account, so any of them could read the reply to a request with credentials.
	_, login := r.Parsed.Ask.(*kvpb.LoginRequest)
	if r.From == auth.Anonymous && (login || r.principal != auth.Anonymous) && r.server.Raft.State().Judge != nil {
		return api.Errorf(api.KindUnavailable, "authentication has just been enabled and this connection is about to close: retry after reconnecting")
	}
	r.Parsed.LimitReply(r.replyLimit)
	r.Parsed.AllowLargeReply(r.largeLimit)
	return nil
}

// checkStamp completes the request's stamp (see stamps.go). A client may send its own id floor (stamp.Stamp.Floor), which marks
// how far back the cluster must remember message ids to recognize a retry. On a leader that serves requests, checkStamp refuses a
// write whose client's floor has expired, as happens after the client was idle. The reply has the current floor, and the client
// sends the write again at once. So the refused attempt takes no log entry, and is neither counted nor logged.
func checkStamp(r *request) error {
	r.completeStamp(r.state)
	raft := r.server.Raft
	writes := r.Parsed.Command != nil || r.Msg.Subject == api.SubjectAuthChange
	if r.stamp.ownFloor && writes && !raft.State().CoversFloor(r.stamp.Floor) && raft.Role().Serving {
		r.uncounted = true
		return mvcc.ErrFloorExpired
	}
	return nil
}

// limitRate charges the request to the rate limits of its user, and makes it wait for its turn. It keeps its memory meanwhile, so
// the sender's share bounds the requests that wait. An etcd gateway repeats reads to check that its clients' watches are still
// permitted; those reads are exempt. A write without a reply subject has been charged at its client's node, which pauses the publisher.
func limitRate(r *request) error {
	if (r.charged && r.From == r.principal) || (r.From == auth.Gateway && r.connection() == usage.Reauthorization) {
		return nil
	}
	q := r.Parsed
	written := len(q.Entry)
	if q.Claim != nil {
		written = len(r.Msg.Data)
	}
	wait, err := r.server.Usage.Admit(q.Principal, q.Ask, written, r.Began, r.timeout-r.waited)
	if wait == 0 {
		return err
	}
	r.keepPlace()
	term := r.server.Raft.Role().Term
	time.AfterFunc(wait, func() {
		if r.keepsOrder() && term != r.server.Raft.Role().Term { // a later write of the same client may have reached the new leader
			r.Fail(errRateTerm)
			return
		}
		r.stage++
		r.advance()
	})
	return errHandedOver
}

var errRateTerm = api.Errorf(api.KindNoLeader, "the leader changed while the write waited for its user's rate limit: try again")

// authorize refuses a request that users and roles alone show to be forbidden. This is the first of two checks:
// see authorize.go.
func authorize(r *request) error {
	r.state = r.server.Raft.State()
	return r.refusalOrRepeat(r.Precheck(r.state.Judge))
}

// reserve takes what the request needs beyond its memory: room for its message id, disk space for its command,
// and a place among the requests that wait for locks.
func reserve(r *request) error {
	q, users := r.Parsed, r.state.Judge
	if q.Command != nil && r.state.TakesIDRoom(q.MsgID) {
		if err := r.ticket.AdmitID(r.server.Raft.State().IDRoom()); err != nil {
			return err
		}
	}
	permitted := func() bool { return users == nil || users.PermitKeys(q.Principal, auth.OfCommand(q.Command)) == nil }
	var err error
	if r.reservation, err = r.server.Maintenance.Space.Admit(q.Command, len(q.Entry), permitted); err != nil {
		// The error can reveal keys and retention rules, so only a user who is permitted to make the write may see it. The
		// permission may not have been checked yet, because the stage authorize passes every write with a message id.
		whenPermitted(r, func() { r.Fail(err) })
		return errHandedOver
	}
	if q.Operation.Leader && q.Wait() > 0 {
		return r.ticket.AdmitWait(len(r.Msg.Data))
	}
	return nil
}

// handle passes the request to the handler of its operation. For a put, that is write.
func handle(r *request) error {
	r.state = nil // a request that waits for minutes must not keep an old state in memory
	r.server.handlers[r.Parsed.Operation.Name](r)
	return errHandedOver
}

// refusalOrRepeat takes the result of a check against users and roles. It turns a refusal into errRepeat if this node's state may
// lack a user or a permission that was committed before the request arrived. The refusal is final if the node has already caught
// up for this request, or if the request is a serializable read that accepts the node's current revision.
func (r *request) refusalOrRepeat(err error) error {
	q := r.Parsed
	if err == nil || r.current || (q != nil && q.Serializable && q.MinRevision <= r.server.Raft.State().Revision) {
		return err
	}
	return errRepeat
}

// catchUp calls resume, on a read worker, once the node has applied everything that is committed now. If the node cannot catch
// up, the request fails. If the request is a parsed write of an ordered operation, such as a put, its sender's later ordered
// writes wait behind it meanwhile (see keepsOrder).
func (r *request) catchUp(resume func()) {
	r.current = true
	r.keepPlace()
	r.onState = func(*mvcc.Published) { resume() }
	r.server.Raft.Read(r, r.deadline)
}

// unparsed returns what admission needs to know about a request before it is parsed.
func (r *request) unparsed() limits.Request {
	return limits.Request{Op: r.op, Body: r.Msg.Data, InBatch: r.batch() != nil}
}
