package server

import (
	"cmp"
	"errors"
	"maps"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/libs/monitor"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/node/internal/clients"
	"github.com/kvorum/kvorum/services/node/internal/maintenance"
	"github.com/kvorum/kvorum/services/node/internal/requestlog"
	"github.com/kvorum/kvorum/services/node/wire"
)

// request is one client's request, to be answered once.
type request struct {
	requestlog.Request
	timeout      time.Duration // how long it may take, from Began on
	deadline     int64         // of the node's clock: no later than that
	forwarded    bool          // by another node, so it is not forwarded again
	current      bool          // the node has caught up since it arrived, so a refusal is final
	sender       fair.Sender   // set once it is authenticated
	stamp        requestStamp
	uncounted    bool // it appears in no metric and no log
	admitted     admission
	largeBytes   int64                   // what it counts among the large writes in progress
	penaltyBytes int64                   // what counts against its sender while its reply is delayed; 0 without a penalty
	chargesID    bool                    // its reply counts toward its sender's share of message ids
	reservation  maintenance.Reservation // what it may add to the store
	replyLimit   int                     // bytes that the reply's path carries, headers included; 0: those of the bus
	largeLimit   int                     // replaces it for a reply with values above api.MaxRequestBytes
	part         part                    // of a batch
	place        *place                  // among its sender's writes, if it or an earlier one is delayed
	answered     atomic.Bool
	local        chan *nats.Msg  // where the answer goes, if not to the bus; it has room for it
	done         func(*nats.Msg) // or a callback for it
	out          *responder
	// later, if not nil, gets the result of a command that succeeded. It answers, or calls Done again.
	later func(mvcc.Result)
}

// responder sends answers.
type responder struct {
	node  string
	stats *natsbus.Stats
	term  func() uint64
	uid   func() string // of the cluster; empty if the state has none
	// taken and answered count requests.
	taken, answered atomic.Int64
	pools           pools
	bursts          *burstQueue
	order           writeOrder
	ids             fair.Usage // of the window of message ids, while that is short of room
	release         func(r maintenance.Reservation, succeeded bool)
	audit           *requestlog.Audit // nil: nobody wants one
	requests        *monitor.Requests
	usage           *clients.Ledger  // nil: nobody counts
	slow            *requestlog.Slow // nil: nobody wants to know
	// gathered is what is kept in memory for answers: gather.
	gathered *fair.Pool
	// tellFloor is Server.tellFloor.
	tellFloor func(*request, wire.Answer, error) wire.Answer
	// damaged is called for every reply that found the node's data damaged.
	damaged func(error)
}

// reply answers a request; every call but the first does nothing.
func (r *request) reply(a wire.Answer) { r.finish(a, nil) }

// Fail answers with an error.
func (r *request) Fail(err error) {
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
	r.leave()
	r.out.bursts.end(r)
	r.out.order.release(r, nil)
	if r.reservation != (maintenance.Reservation{}) {
		r.out.release(r.reservation, err == nil)
	}
	a, err = r.fit(a, err)
	if r.stamp.ownFloor {
		a = r.out.tellFloor(r, a, err)
	}
	if r.uncounted {
		r.send(a)
		return
	}
	took := time.Since(r.Began)
	r.out.stats.Observe(r.Endpoint, took, err)
	r.out.requests.Observe(r.Endpoint, took, err)
	r.count(a, err)
	r.out.slow.Answered(&r.Request, took, err)
	r.out.audit.Answered(&r.Request, a, err)
	if r.penaltyBytes > 0 {
		r.sendAfterPenalty(a)
		return
	}
	r.send(a)
}

// send passes the answer of a finished request to its client, or to its batch.
func (r *request) send(a wire.Answer) {
	defer r.out.answered.Add(1)
	if r.done != nil { // a service in this process needs neither the node nor the term
		r.done(&nats.Msg{Header: a.Header, Data: a.Body})
		return
	}
	if r.Msg.Reply == "" && r.part.in == nil {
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
		r.part.collect(a, r.sender)
		return
	}
	if r.out.uid != nil { // once for a batch
		a.Header[api.HeaderClusterUID] = []string{cmp.Or(r.out.uid(), api.NoClusterUID)}
	}
	answer := &nats.Msg{Header: a.Header, Data: a.Body}
	if r.local != nil {
		r.local <- answer
		return
	}
	_ = r.Msg.RespondMsg(answer) // fails only if the connection is closing
}

// Done answers with the outcome of the request's command.
func (r *request) Done(res mvcc.Result) {
	if later := r.later; later != nil && res.Err == nil {
		r.later = nil
		later(res)
		return
	}
	r.chargeID(res)
	if res.Err != nil && res.Err.Kind == api.KindQuotaExceeded {
		r.penalize()
	}
	r.settle(r.Parsed.Result(res))
}

// answer encodes and sends a response, unless there is an error.
func (r *request) answer(resp proto.Message, revision int64, err error) {
	if err != nil {
		r.Fail(err)
		return
	}
	r.settle(r.Parsed.Answer(resp, revision))
}

func (r *request) settle(a wire.Answer, err error) {
	if err != nil {
		r.Fail(err)
		return
	}
	r.reply(a)
}

// Message implements raftnode.Forwardable.
func (r *request) Message() *nats.Msg {
	header := nats.Header{api.HeaderSender: {api.HeaderText(r.sender.Name)}}
	maps.Copy(header, r.Msg.Header)
	header[stamp.Header] = []string{r.stamp.String()}
	return &nats.Msg{Subject: natsbus.As(r.From) + r.Msg.Subject, Header: header, Data: r.Msg.Data}
}

// Relay answers with another node's answer, errors included.
func (r *request) Relay(m *nats.Msg) {
	var err error
	if e := api.ParseError(m.Header, m.Data); e != nil {
		err = e
	}
	r.finish(wire.Answer{Header: m.Header, Body: m.Data}, err)
}
