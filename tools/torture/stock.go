//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/check/workload"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Stock clients use plain nats.go. They send each request once, without a message id, so only the nodes can
// repeat one. Their requests are judged with all others, and by stockjudge.go.

const (
	stockConnections = 6
	// stockCallers share a connection, so that it stays in use while one of them waits for a lost request.
	stockCallers = 3
	// stockPatience is longer than a node is paused.
	stockPatience = 12 * time.Second
	// Each connection has stockIDs client ids, for its callers and the writes of a burst. They follow those of all other clients.
	firstStockID = 1000
	stockIDs     = 100
)

// stockWork is the stock clients of a phase.
type stockWork struct {
	l *load

	mu     sync.Mutex
	grants []stockGrant
	claims map[string]stockClaim // by the value of their keys
	// authors has the user who made each revision, for the acknowledged puts.
	authors map[int64]string
	count   stockCount
}

// stockConn is one connection of stock clients.
type stockConn struct {
	*stockWork
	nc *nats.Conn
	// user is empty without authentication.
	user string
	link *link
}

// link ends the waits for replies when a connection is lost. Those replies would hardly ever come, and
// their callers would be idle during the next faults.
type link struct {
	mu     sync.Mutex
	ctx    context.Context
	cancel context.CancelFunc
}

func (k *link) renew() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cancel != nil {
		k.cancel()
	}
	k.ctx, k.cancel = context.WithCancel(context.Background())
}

// context returns one that ends with the next disconnect.
func (k *link) context() context.Context {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.ctx
}

func startStock(l *load, seed uint64) (*stockWork, error) {
	work := &stockWork{l: l, authors: map[int64]string{}, claims: map[string]stockClaim{}}
	for i := range stockConnections {
		conn, err := work.connect(i)
		if err != nil {
			return nil, err
		}
		var callers sync.WaitGroup
		firstID := firstStockID + i*stockIDs
		random := func(id int) *rand.Rand { return rand.New(rand.NewPCG(seed, uint64(l.phase)<<32|uint64(id))) }
		for id := firstID; id < firstID+stockCallers; id++ {
			rng := random(id)
			draw := workload.New(fmt.Sprintf("p%d-s%d", l.phase, id), rng, false)
			callers.Go(func() { l.every(stockCallers*l.pace, func() { conn.step(id, rng, draw) }) })
		}
		if i%2 == 0 { // one at each node
			callers.Go(func() { conn.pipeline(firstID+stockCallers, random(firstID+stockCallers)) })
		} else {
			callers.Go(func() { l.every(pipelineBurst*l.pace, conn.claim) })
		}
		l.writing.Go(func() {
			callers.Wait()
			conn.nc.Close()
		})
	}
	return work, nil
}

// connect logs most of the connections in as a user who is not root.
func (work *stockWork) connect(i int) (conn stockConn, err error) {
	conn.stockWork = work
	conn.link = &link{}
	conn.link.renew()
	options := []nats.Option{nats.DisconnectErrHandler(func(*nats.Conn, error) { conn.link.renew() })}
	if work.l.c.login != nil {
		conn.user = []string{stockName, rootName}[i/2%2]
		options = append(options, nats.UserInfo(conn.user, conn.user))
	}
	conn.nc, err = work.l.dialPlain(i, options...)
	return conn, err
}

// step draws one request, sends it and records it.
func (s stockConn) step(id int, rng *rand.Rand, draw *workload.Client) {
	op := check.Op{Client: id}
	switch n := rng.IntN(100); {
	case n < 5:
		s.grant()
		return
	case n < 25:
		op.Request = draw.NextAddition()
	case n < 40:
		req, revision := draw.NextConditional()
		op.Request, op.IfRevision = req, &revision
	default:
		op.Request = draw.Next(s.l.col.start.Revision, s.l.revised.Load())
	}
	op.Call = s.l.rec.now()
	err := s.call(&op)
	s.record(op, err)
	var refused *api.Error
	switch {
	case err == nil:
		s.l.raise(draw.Learn(op.Request, op.Response))
	case errors.As(err, &refused) && refused.Kind == api.KindCompareFailed:
		draw.LearnRevision(keyOf(op.Request), refused.ModRevision)
	}
}

// call sends the request of op once, and sets its response.
func (s stockConn) call(op *check.Op) error {
	reply, err := rawCaller{s.nc, stockPatience}.send(s.link.context(), s.message(op))
	if err != nil {
		return err
	}
	return s.decode(op, reply)
}

func (s stockConn) message(op *check.Op) *nats.Msg {
	m, err := jsonBodies.request(op.Request)
	if err != nil {
		s.l.c.fail("a stock client cannot encode %v: %v", op.Request, err)
	}
	if op.IfRevision != nil {
		m.Header.Set(api.HeaderIfRevision, strconv.FormatInt(*op.IfRevision, 10))
	}
	return m
}

// decode sets the response of op, or returns the refusal. It fails the run for a reply that no stock client may get.
func (s stockConn) decode(op *check.Op, reply *nats.Msg) (err error) {
	if duplicate(reply) {
		s.l.c.fail("a stock client got %s for a request without an id: %v", api.HeaderDuplicate, op.Request)
	}
	op.Response, err = jsonBodies.response(op.Request, reply)
	if errors.Is(err, errMalformedReply) {
		s.l.c.fail("a stock client's request %v: %v", op.Request, err)
	}
	// If a node has repeated a transaction, the store may have forgotten its results. The checker accepts that only for large ones.
	txn, _ := op.Response.(*kvpb.TxnResponse)
	op.Repeated = txn.GetResultsOmitted()
	return err
}

// record adds a request that has just ended to the history.
func (s stockConn) record(op check.Op, err error) {
	s.l.rec.op(op, err, unknownOutcome(err))
	if !writes(op.Request) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count.note(op, err, time.Duration(s.l.rec.now()-op.Call))
	if put, ok := op.Response.(*kvpb.PutResponse); ok {
		s.authors[put.Revision] = s.user
	}
}

// grant asks for a lease whose id the store chooses. Its time to live identifies the request.
func (s stockConn) grant() {
	s.mu.Lock()
	n := len(s.grants)
	s.grants = append(s.grants, stockGrant{})
	s.mu.Unlock()
	op := check.Op{Request: &kvpb.LeaseGrantRequest{TtlMillis: grantTTL(n).Milliseconds()}}
	err := s.call(&op)
	granted, _ := op.Response.(*kvpb.LeaseGrantResponse)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.grants[n] = stockGrant{id: granted.GetId(), err: err}
	s.count.Grants++
}
