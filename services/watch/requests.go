package watch

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/fanout"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/libs/svc"
)

// requests serves kv.history and kv.sync while the replica publishes.
type requests struct {
	ctx   context.Context
	name  string
	r     *replica
	stats *natsbus.Stats
	subs  []*nats.Subscription
	pacer pacer
	rates rates
	*admission
	backfiller backfiller
	largeEvent largeEventCache
}

// operation answers one kind of request from a snapshot.
type operation struct {
	name   string // of the endpoint
	prefix string // of its subjects
	answer func(*requests, *fanout.Snapshot, *request) (proto.Message, error)
}

var operations = []operation{
	{"history", api.SubjectHistory, (*requests).history},
	{"sync", api.SubjectSync, (*requests).sync},
}

func endpoints() (list []natsbus.Endpoint) {
	for _, op := range operations {
		list = append(list,
			natsbus.Endpoint{Name: op.name, Subject: op.prefix},
			natsbus.Endpoint{Name: op.name + "-prefix", Subject: op.prefix + ".>"})
	}
	return list
}

func newRequests(ctx context.Context, name string, r *replica) *requests {
	return &requests{ctx: ctx, name: name, r: r, stats: natsbus.NewStats(endpoints()), admission: newAdmission()}
}

// announce answers service discovery, also while the replica stands by.
func (q *requests) announce() (stop func(), err error) {
	id := q.name
	if strings.ContainsAny(id, ". *>\t") {
		id = "" // no subject token: a random one
	}
	stop, err = natsbus.Announce(q.r.kv, natsbus.ServiceInfo{
		Name: "kvorum-watch", ID: id, Version: svc.ProgramVersion(), Description: "Kvorum's watch fan-out: history and sync",
		Metadata: map[string]string{"replica": q.name}, Endpoints: endpoints(),
	}, q.stats.Endpoints)
	if err != nil {
		return nil, fmt.Errorf("announce the service: %w", err)
	}
	return stop, nil
}

// open begins to take requests. There is no queue group: where a holder that
// was stopped still has its subscriptions, the new one must get the request too.
func (q *requests) open() {
	if q.subs != nil {
		return
	}
	for _, op := range operations {
		for _, sender := range []string{"", natsbus.As("*")} {
			q.listen(op, op.name, sender+op.prefix)
			q.listen(op, op.name+"-prefix", sender+op.prefix+".>")
		}
	}
}

func (q *requests) listen(op operation, endpoint, subject string) {
	sub, err := q.r.kv.Subscribe(subject, natsbus.WithValidReply(func(m *nats.Msg) { q.take(op, endpoint, m) }))
	if err == nil {
		q.subs = append(q.subs, sub)
		err = sub.SetPendingLimits(pendingRequests, pendingBytes)
	}
	if err != nil {
		q.r.fail(fmt.Errorf("subscribe to %s: %w", subject, err))
	}
}

// close takes no further requests.
func (q *requests) close() {
	for _, sub := range q.subs {
		_ = sub.Unsubscribe() // fails where the connection is closed already
	}
	q.subs = nil
}

// wait waits until the requests that were taken are answered.
func (q *requests) wait(limit time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	wait.Until(ctx, func() bool { return q.pending.Used() == 0 })
}

var errOverloaded = api.Errorf(api.KindOverloaded, "the fan-out is serving too many requests, or this user or connection has used its share: try again later")

// take answers a request in a goroutine of its own.
func (q *requests) take(op operation, endpoint string, m *nats.Msg) {
	began, sender, size := time.Now(), senderOf(m), int64(max(len(m.Data), pendingBytes/pendingRequests))
	refuse := func() {
		q.observe(op, endpoint, time.Since(began), errOverloaded)
		q.respond(m, nats.Header(errOverloaded.Header()), errOverloaded.Body())
	}
	if _, ok := q.pending.Take(sender, size); !ok {
		refuse()
		return
	}
	go func() {
		defer q.pending.Add(sender, -size)
		if !q.await(q.ctx, sender) {
			refuse()
			return
		}
		defer q.slots.Release()
		header, body, err := q.answer(op, m, sender)
		if err == errElsewhere {
			return
		}
		if err == errTakenOver { // late, so that an answer of the other replica comes first
			reply := &nats.Msg{Reply: m.Reply, Sub: m.Sub} // without the body, which no longer counts as pending
			time.AfterFunc(storeTimeout, func() { q.respond(reply, nats.Header(errTakenOver.Header()), errTakenOver.Body()) })
			return
		}
		if err != nil {
			e := asError(err).Shortened(min(api.ReplyMaxBytes(m.Header)-q.headerBytes(), api.MaxErrorBytes))
			header, body = nats.Header(e.Header()), e.Body()
		}
		if err == nil || !asError(err).Kind.Retryable() { // else the replica may not know the current store
			q.r.inner.stamp(header)
		}
		q.observe(op, endpoint, time.Since(began), err)
		q.respond(m, header, body)
	}()
}

// observe counts a request. It comes before the reply, so that whoever has the reply finds it counted.
func (q *requests) observe(op operation, endpoint string, took time.Duration, err error) {
	q.stats.Observe(endpoint, took, err)
	q.r.counted.Observe(op.name, took, err)
}

func (q *requests) respond(m *nats.Msg, header nats.Header, body []byte) {
	if m.Reply == "" {
		return
	}
	if header == nil {
		header = nats.Header{}
	}
	header[api.HeaderNode] = []string{api.HeaderText(q.name)}
	// An error means that the connection is closing: nobody is left to tell.
	_ = m.RespondMsg(&nats.Msg{Header: header, Data: body})
}
