package node

import (
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/libs/monitor"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/node/wire"
)

// request is one client's request, to be answered once.
type request struct {
	msg      *nats.Msg
	from     string        // the principal of the connection that it came from
	parsed   *wire.Request // what it asks for
	users    *auth.View    // when it arrived; only set for the audit log
	endpoint string        // for statistics
	began    time.Time
	patience time.Duration // how long it may take, from began on; 0: as long as it takes
	deadline int64         // of the node's clock: no later than that
	// passed: another node has passed it on, so it is not passed on again.
	passed   bool
	repeated bool // its token was looked at before
	allowed  bool // its principal may have the leader do it
	admitted int  // bytes that it counts for: admission
	grows    int  // by how many bytes it makes the store larger: quota
	part     part // of a batch
	answered atomic.Bool
	told     chan *nats.Msg // where the answer goes, if not to the bus; it has room for it
	out      *responder
	// respond, if not nil, answers in the place of what was parsed.
	respond func(mvcc.Result) (wire.Answer, error)
	// later, if not nil, has something to wait for before the answer: it calls done again.
	later func(mvcc.Result)
}

// responder sends answers.
type responder struct {
	node  string
	stats *natsbus.Stats
	term  func() uint64
	// taken and answered count requests.
	taken, answered atomic.Int64
	writes          admission
	quota           *quota
	audit           *audit // nil: nobody wants one
	requests        *monitor.Requests
	troubles        *troubles // nil: nobody wants to know
	// gathered is what is kept in memory for answers: gather.
	gathered atomic.Int64
	// onceFree calls reply when the space that a compaction freed can be used.
	onceFree func(r *request, reply func())
	// damaged is told of every answer that found the node's data damaged.
	damaged func(error)
}

// unanswered is how many requests are under way.
func (r *responder) unanswered() int64 {
	answered := r.answered.Load() // first, since it follows the other
	return r.taken.Load() - answered
}

// reply answers a request; every call but the first does nothing.
func (r *request) reply(a wire.Answer) { r.finish(a, nil) }

// fail answers with an error.
func (r *request) fail(err error) {
	a, e := wire.ErrorAnswer(err)
	r.finish(a, e)
	if errors.Is(err, store.ErrCorrupt) {
		r.out.damaged(err)
	}
}

func (r *request) finish(a wire.Answer, err error) {
	if !r.answered.CompareAndSwap(false, true) {
		return
	}
	defer r.out.answered.Add(1)
	r.out.writes.leave(r)
	if err == nil {
		r.out.quota.wrote(r.grows)
	}
	took := time.Since(r.began)
	r.out.stats.Observe(r.endpoint, took, err)
	r.out.requests.Observe(r.endpoint, took, err)
	r.out.troubles.answered(r, took, err)
	r.out.audit.answered(r, a, err)
	if r.msg.Reply == "" && r.part.in == nil {
		return
	}
	if a.Header == nil {
		a.Header = nats.Header{}
	}
	if a.Header[api.HeaderNode] == nil { // else it is another node's answer
		a.Header[api.HeaderNode] = []string{api.HeaderText(r.out.node)}
		a.Header[api.HeaderTerm] = []string{strconv.FormatUint(r.out.term(), 10)}
	}
	if r.part.in != nil {
		r.part.collect(a)
		return
	}
	answer := &nats.Msg{Header: a.Header, Data: a.Body}
	if r.told != nil {
		r.told <- answer
		return
	}
	_ = r.msg.RespondMsg(answer) // an error means that the connection is closing: nobody is left to tell
}

// done answers with the outcome of the request's command, that of a physical compaction
// once its space can be used.
func (r *request) done(res mvcc.Result) {
	if later := r.later; later != nil && res.Err == nil {
		r.later = nil
		later(res)
		return
	}
	if r.respond == nil {
		r.respond = r.parsed.Result
	}
	a, err := r.respond(res)
	switch {
	case err != nil:
		r.fail(err)
	case r.physical():
		r.out.onceFree(r, func() { r.reply(a) })
	default:
		r.reply(a)
	}
}

// physical: the answer waits until a compaction has freed its space.
func (r *request) physical() bool {
	if r.parsed == nil {
		return false
	}
	compact, _ := r.parsed.Ask.(*kvpb.CompactRequest)
	return compact.GetPhysical()
}

// failer is what stands behind a proposal or a read, and is told if it fails.
type failer interface{ fail(error) }

// proposer is behind a proposal.
type proposer interface {
	failer
	// done: it was applied. On the applier's goroutine.
	done(mvcc.Result)
}
