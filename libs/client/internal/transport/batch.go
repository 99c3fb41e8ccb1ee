package transport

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
	"github.com/kvorum/kvorum/internal/protocol/retry"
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
	c       *Conn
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
	results bool // they are writes that return results
}

func newLane(c *Conn, subject string) *lane {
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
	part    *kvpb.BatchPart
	done    chan outcome // has room for it
	results bool         // see Request.returnsResults
	timeout time.Duration
	ended   <-chan time.Time // of its call
}

// errAlone means that a request is to be sent by itself.
var errAlone = errors.New("the request shares no batch")

func (c *Conn) laneOf(r *Request) *lane {
	if r.Write {
		return c.writes
	}
	return c.reads
}

// takes reports whether the first attempt of a request may share a message.
func (l *lane) takes(r *Request) bool {
	if r.Slow || len(r.Body) > batchPartBytes || !ops.Find(r.Subject).Has(ops.Batched) {
		return false
	}
	return !r.returnsResults() || (!r.returnsValues() && !l.refused.Load() && l.c.maxPayload() >= api.MaxPayloadBytes)
}

// share sends the first attempt of a call together with others, or returns errAlone.
func (l *lane) share(k *call, timeout time.Duration) (*nats.Msg, error) {
	if l.parts.Load() == 1 {
		return nil, errAlone
	}
	// The caller may have the body back before it is sent, when its context ends.
	r := &k.request
	p := &parcel{kvpb.NewBatchPart(r.Subject, r.Header, bytes.Clone(r.Body)), make(chan outcome, 1), r.returnsResults(), timeout, k.ended}
	from := fair.CallOf(k.ctx)
	class := batchClass{busy: from != nil && from.Busy, results: p.results}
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
			return nil, errAlone
		}
		for len(all) > 0 {
			n := l.fitting(all)
			go l.send(all[:n])
			all = all[n:]
		}
	}
	select {
	case o := <-p.done:
		return o.reply, o.err
	case <-k.ctx.Done():
		return nil, k.ctx.Err()
	case <-k.ended:
		return nil, context.Canceled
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

// send sends a batch and gives everybody their answer.
func (l *lane) send(parcels []*parcel) {
	replies, err := l.together(parcels)
	for i, p := range parcels {
		if err != nil {
			p.done <- outcome{err: err}
			continue
		}
		p.done <- outcome{reply: replies[i]}
	}
}

func (l *lane) together(parcels []*parcel) ([]*nats.Msg, error) {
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
	reply, err := l.exchange(m, parcels)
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

// exchange waits for the reply to a batch while any of its calls does. The server gets the shortest
// of their timeouts, so that every call learns of a refusal; the others then repeat their requests.
func (l *lane) exchange(m *nats.Msg, parcels []*parcel) (*nats.Msg, error) {
	timeout := retry.Never
	for _, p := range parcels {
		timeout = min(timeout, max(p.timeout, retry.Quick))
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer time.AfterFunc(timeout, func() {
		for _, p := range parcels {
			select {
			case <-p.ended:
			case <-ctx.Done():
			}
		}
		cancel()
	}).Stop()
	label(m, timeout, l.c.senderOf(m))
	return l.c.exchange(ctx, cancel, m)
}
