package server

import (
	"slices"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/usage"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/lock"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Every request takes one path of admission, whether it comes from the bus, from another node, from a
// batch or from a service in this process. The checks are ordered by their cost:
//
//  1. admit, before parsing: the sender's share of the memory for unanswered requests.
//  2. admitParsed: the user's rate limits.
//  3. admitPermitted: the sender's share of message ids, disk space, and its share of waiting requests.
//
// Before that, large writes wait for each other: see burstQueue.
//
// finish releases all that the request holds. Reads and polls also charge the memory of their
// replies while they run, because it is not known in advance.

const (
	// requestBytes is the overhead charged for each request.
	requestBytes = 2 << 10

	// A single sender can take writeBytesShare of the pool of writes, and readBytesShare of those of reads
	// and of batches. It can take reservedBytesShare of each pool that others cannot fill with bulk traffic.
	writeBytesShare    = 24 << 20
	readBytesShare     = 48 << 20
	reservedBytesShare = 4 << 20
)

// pools bound the unanswered requests of a node, in bytes. A request is in one of them.
type pools struct {
	writes   *fair.Pool // whatever the leader answers
	reads    *fair.Pool
	batches  *fair.Pool // their parts are requests of their own
	waits    *fair.Pool // for a lock or for a change of its holder
	reserved *fair.Pool // renewals, releases, status and administration
	admin    *fair.Pool // root and Kvorum's services, once another pool has refused them

	penalties *fair.Usage // of requests whose replies are delayed; they have left their pool
}

func newPools() pools {
	return pools{
		writes: fair.NewPool(writeBytesShare), reads: fair.NewPool(readBytesShare), batches: fair.NewPool(readBytesShare),
		waits: fair.NewPoolOfSize(lock.WaitersMax * requestBytes), reserved: fair.NewPool(reservedBytesShare), admin: fair.NewPool(reservedBytesShare),
		penalties: new(fair.Usage),
	}
}

// admission is what a request holds of a pool.
type admission struct {
	pool     *fair.Pool // nil: nothing
	bytes    int64
	own      int64 // what its sender held, including bytes
	priority replica.Priority
}

// identify sets the sender of a request from a principal. A part of a batch that names no sender
// has that of the batch.
func (r *request) identify(principal string) {
	if natsbus.Anonymous(principal) || principal == auth.Gateway {
		principal = ""
	}
	if b := r.part.in; b != nil && principal == "" && r.Msg.Header[api.HeaderSender] == nil {
		r.sender = b.sender
		return
	}
	r.sender = fair.Identify(principal, r.Msg.Header, r.ReplyTo)
}

// admit identifies the sender of a request that has not been parsed yet, and fails if it has more
// than its share in progress.
func (r *request) admit(op *wire.Operation, principal string, users *auth.View) error {
	r.identify(principal)
	p, size := &r.out.pools, r.size()
	if r.reserved(op) && r.take(p.reserved, size) {
		// The rest of a sender's share is for its renewals.
		if r.admitted.own <= fair.Busy*requestBytes || op.Name == "lease-keepalive" {
			r.admitted.priority = replica.Urgent
			return nil
		}
		r.leave()
	}
	pool, what := p.reads, "reads"
	switch {
	case op.Name == "batch" || op.Name == "batch-leader":
		pool, what = p.batches, "batches"
	case op.Leader:
		pool, what = p.writes, "writes"
	}
	if !r.overPenalty(op) && r.take(pool, size) {
		return nil
	}
	if size <= fair.Busy*requestBytes && r.privileged(principal, users) && r.take(p.admin, size) {
		return nil
	}
	return errShare(what)
}

// size is what a request counts in a pool.
func (r *request) size() int64 { return int64(len(r.Msg.Data) + requestBytes) }

// admitParsed charges a request to the rate limits of its user.
func (s *Server) admitParsed(r *request) error {
	if r.From == auth.Gateway && r.connection() == usage.Reauthorization {
		return nil
	}
	q := r.Parsed
	written := len(q.Entry)
	if q.Claim != nil {
		written = len(r.Msg.Data)
	}
	return s.Usage.Admit(q.Principal, q.Ask, written, r.Began)
}

// admitPermitted reserves what a request's command adds to the state. It moves a request that may wait
// for a lock or an election to a pool of its own, so that it does not hold up writes for minutes. It
// reports whether the request may go on, and otherwise fails it.
func (s *Server) admitPermitted(r *request, users *auth.View) bool {
	q := r.Parsed
	if q.MsgID != "" && q.Command != nil {
		if err := r.admitID(s.Raft.State().IDRoom()); err != nil {
			r.Fail(err)
			return false
		}
	}
	permitted := func() bool { return users == nil || users.PermitKeys(q.Principal, auth.OfCommand(q.Command)) == nil }
	var err error
	if r.reservation, err = s.Maintenance.Space.Admit(q.Command, len(q.Entry), permitted); err != nil {
		s.authorize(r, func() { r.Fail(err) }) // the error reveals keys and rules, and precheck lets some writes pass
		return false
	}
	if q.Operation.Leader && q.Wait() > 0 && !r.take(s.out.pools.waits, int64(max(len(r.Msg.Data), requestBytes))) {
		r.Fail(errShare("waits for locks and elections"))
		return false
	}
	return true
}

func errShare(what string) error {
	return api.Errorf(api.KindOverloaded, "this user or connection has used its share of the %s in progress on this node: wait for their replies, then try again", what)
}

// reserved reports whether a request may use the reserved pool, and so overtake its sender's
// writes. The parts of a batch keep their order.
func (r *request) reserved(op *wire.Operation) bool {
	if op.Name == "delete-range" { // etcd's clients release a lock by deleting its key, which then ends the body
		_, _, releases := lock.Contender(r.Msg.Data)
		return releases && r.part.in == nil
	}
	return op.Reserved && r.part.in == nil
}

// privileged reports whether root or one of Kvorum's services makes the request.
func (r *request) privileged(principal string, users *auth.View) bool {
	return r.service(principal) || slices.Contains(users.User(principal).GetRoles(), auth.Root)
}

// service reports whether one of Kvorum's services makes the request for itself.
func (r *request) service(principal string) bool {
	own := r.From == auth.Gateway || r.local != nil
	return principal == auth.System || own && principal == auth.Anonymous && r.Msg.Header[api.HeaderSender] == nil
}

// take moves the request into a pool, unless its sender's share there is used up.
func (r *request) take(pool *fair.Pool, bytes int64) bool {
	own, ok := pool.Take(r.sender, bytes)
	if !ok {
		return false
	}
	r.leave()
	r.admitted = admission{pool: pool, bytes: bytes, own: own}
	if own <= max(fair.Busy*requestBytes, bytes) {
		r.admitted.priority = replica.Light
	}
	return true
}

// leave releases what the request holds.
func (r *request) leave() {
	if a := &r.admitted; a.pool != nil {
		a.pool.Add(r.sender, -a.bytes)
		a.pool = nil
	}
}

// Sender implements raftnode.Scheduled.
func (r *request) Sender() fair.Sender { return r.sender }

// Priority implements raftnode.Scheduled.
func (r *request) Priority() replica.Priority { return r.admitted.priority }

// proposal returns a proposal that is scheduled as the request was admitted.
func (r *request) proposal(entry []byte, deadline int64, tag any) replica.Proposal {
	return replica.Proposal{Command: r.stamped(entry), Deadline: deadline, Sender: r.sender.Name, Priority: r.Priority(), Passed: r.forwarded, Tag: tag}
}
