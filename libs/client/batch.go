package client

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/ops"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// batchPartBytes bounds a request in a batch: a large one gains nothing.
	batchPartBytes = 16 << 10
	// batchParts is how many requests share a message at most, batchAnswerBytes
	// about how long their answer should be. Answers of more than largeAnswerBytes share
	// none: to put them together and take them apart costs more than their messages.
	batchParts       = 64
	batchAnswerBytes = 1 << 20
	largeAnswerBytes = 64 << 10
	// batchHeaderBytes bounds the headers of a batch, and batchFramingBytes what it adds to a part.
	batchHeaderBytes  = 256
	batchFramingBytes = 4
)

// lane is the way of the requests that any node answers, or of those that the leader
// does. It puts requests that are made at the same time into one message, which
// costs the servers about what one request would. Nobody waits for others to come.
type lane struct {
	pace    // of what is answered in milliseconds, where nothing holds it up
	c       *Client
	subject string // of batches

	slots chan struct{} // one element per call in flight

	parts   atomic.Int64 // how many answers of late fit in batchAnswerBytes
	refused atomic.Bool  // a node has said that the path carries only small replies

	mu      sync.Mutex
	waiting map[batchClass][]*parcel
}

// batchClass is what the requests of one batch have in common, because its answer waits for its slowest part.
type batchClass struct {
	busy    bool // they are from a gateway's busy clients
	results bool // they are writes that return results, whose attempts stay open for long
}

func newLane(c *Client, subject string) *lane {
	l := &lane{c: c, subject: subject, slots: make(chan struct{}, inFlightMax), waiting: map[batchClass][]*parcel{}}
	l.parts.Store(batchParts)
	return l
}

// answered is told how long an answer to some requests was.
func (l *lane) answered(requests, bytes int) {
	parts := 1
	if each := bytes/requests + 1; each <= largeAnswerBytes {
		parts = max(1, min(min(batchAnswerBytes, l.c.maxPayload()/2)/each, batchParts))
	}
	l.parts.Store(int64(parts))
}

// parcel is a request in a batch.
type parcel struct {
	part     *kvpb.BatchPart
	done     chan outcome // has room for it
	results  bool         // see request.returnsResults
	patience time.Duration
}

type outcome struct {
	reply *nats.Msg
	err   error
}

// errAlone: the batch was refused, and its requests are to be sent by themselves.
var errAlone = errors.New("the batch was refused")

// batched tells whether a request may share a message. One that was not answered
// in a batch is repeated by itself.
func (r *request) batched() bool {
	return !r.alone && !r.slow && len(r.body) <= batchPartBytes && ops.Find(r.subject).Has(ops.Batched)
}

// exchange is the client's, but has m sent with others if there are any.
func (l *lane) exchange(ctx context.Context, m *nats.Msg, patience time.Duration) (*nats.Msg, error) {
	return l.share(ctx, m, patience, false)
}

// exchangeForResults is exchange for a write that returns results.
func (l *lane) exchangeForResults(ctx context.Context, m *nats.Msg, patience time.Duration) (*nats.Msg, error) {
	return l.share(ctx, m, patience, true)
}

func (l *lane) share(ctx context.Context, m *nats.Msg, patience time.Duration, results bool) (*nats.Msg, error) {
	if l.parts.Load() == 1 {
		return l.alone(ctx, m, patience)
	}
	// The caller may have the body back before it is sent, when its context ends.
	p := &parcel{kvpb.NewBatchPart(m.Subject, m.Header, bytes.Clone(m.Data)), make(chan outcome, 1), results, patience}
	call := fair.CallOf(ctx)
	class := batchClass{busy: call != nil && call.Busy, results: results}
	if results {
		p.patience = left(ctx, patience)
	}
	l.mu.Lock()
	l.waiting[class] = append(l.waiting[class], p)
	first := len(l.waiting[class]) == 1
	l.mu.Unlock()
	if first {
		runtime.Gosched() // those who can run now may have one as well
		l.mu.Lock()
		all := l.waiting[class]
		l.waiting[class] = nil
		l.mu.Unlock()
		if len(all) == 1 {
			return l.alone(ctx, m, patience)
		}
		for len(all) > 0 {
			n := l.fitting(all)
			go l.send(all[:n])
			all = all[n:]
		}
	}
	select {
	case o := <-p.done:
		if o.err == errAlone {
			return l.alone(ctx, m, patience)
		}
		return o.reply, o.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// fitting returns how many of the first parcels share a message: at least one.
func (l *lane) fitting(parcels []*parcel) int {
	parcels = parcels[:min(len(parcels), int(l.parts.Load()))]
	room := l.c.maxPayload() - batchHeaderBytes
	for i, p := range parcels {
		if room -= proto.Size(p.part) + batchFramingBytes; room < 0 {
			return max(1, i)
		}
	}
	return len(parcels)
}

// alone sends a message with one request.
func (l *lane) alone(ctx context.Context, m *nats.Msg, patience time.Duration) (*nats.Msg, error) {
	reply, err := l.c.exchange(ctx, m, patience)
	if err == nil {
		l.answered(1, len(reply.Data))
	}
	return reply, err
}

// send sends a batch and gives everybody their answer.
func (l *lane) send(parcels []*parcel) {
	var patience time.Duration
	for _, p := range parcels {
		patience = max(patience, p.patience)
	}
	replies, err := l.together(parcels, patience)
	for i, p := range parcels {
		if err != nil {
			p.done <- outcome{err: err}
			continue
		}
		p.done <- outcome{reply: replies[i]}
	}
}

func (l *lane) together(parcels []*parcel, patience time.Duration) ([]*nats.Msg, error) {
	batch := &kvpb.Batch{Parts: make([]*kvpb.BatchPart, len(parcels))}
	header := nats.Header{api.HeaderContentType: {api.ContentProtobuf}}
	for i, p := range parcels {
		batch.Parts[i] = p.part
		if p.results && header[api.HeaderReplyMinBytes] == nil {
			header[api.HeaderReplyMinBytes] = []string{strconv.Itoa(api.MaxPayloadBytes)}
		}
	}
	body, err := proto.Marshal(batch)
	if err != nil {
		return nil, errAlone // a header that is no text
	}
	m := &nats.Msg{Subject: l.subject, Header: header, Data: body}
	reply, err := l.c.exchange(context.Background(), m, patience)
	if errors.Is(err, nats.ErrMaxPayload) {
		return nil, errAlone // a single part, or a new server with a lower limit
	}
	if err != nil {
		return nil, err
	}
	batch.Reset()
	refusal := api.ParseError(reply.Header, reply.Data)
	if refusal != nil && refusal.Kind == api.KindTooLarge {
		l.refused.Store(true)
	}
	if refusal != nil || proto.Unmarshal(reply.Data, batch) != nil || len(batch.Parts) != len(parcels) {
		return nil, errAlone
	}
	l.answered(len(parcels), len(reply.Data))
	replies := make([]*nats.Msg, len(parcels))
	for i, part := range batch.Parts {
		replies[i] = &nats.Msg{Header: part.Header(), Data: part.Body}
		if uid := reply.Header[api.HeaderClusterUID]; uid != nil {
			replies[i].Header[api.HeaderClusterUID] = uid
		}
	}
	return replies, nil
}
