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

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/ops"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

const (
	// batchPartBytes is the largest request body that is batched. A larger request gains nothing from batching.
	batchPartBytes = 16 << 10
	// batchParts is the maximum number of requests in one batch, and batchAnswerBytes is the target size of a batch's reply. As
	// long as single replies are larger than largeAnswerBytes, requests are not batched: joining and splitting such replies costs
	// more than separate messages do.
	batchParts       = 64
	batchAnswerBytes = 1 << 20
	largeAnswerBytes = 64 << 10
	// batchHeaderBytes is the room reserved for a batch's headers, and batchFramingBytes the encoding overhead per part.
	batchHeaderBytes  = 256
	batchFramingBytes = 4
)

// lane batches one class of requests. A Conn has two lanes: one for reads, which any node answers, and one for writes, which the
// leader answers. A lane puts concurrent requests into one NATS message, which costs the servers about as much as one request. A
// request never waits for others to arrive.
type lane struct {
	pace    // the recent duration of calls that are normally answered in milliseconds
	c       *Conn
	subject string // the subject of the lane's batches

	slots chan struct{} // one element per call in flight

	parts   atomic.Int64 // how many replies of the recent size fit in batchAnswerBytes
	refused atomic.Bool  // a node has said that the NATS servers on the way carry only small replies

	mu      sync.Mutex
	waiting map[batchClass][]*parcel
}

// batchClass is what the requests of one batch have in common. Different classes are not mixed, because the reply to a batch
// waits for its slowest request.
type batchClass struct {
	busy    bool // a gateway makes the requests for clients that it considers busy: see fair.Call
	results bool // the requests are writes that return results
}

func newLane(c *Conn, subject string) *lane {
	l := &lane{c: c, subject: subject, slots: make(chan struct{}, inFlightMax), waiting: map[batchClass][]*parcel{}}
	l.parts.Store(batchParts)
	return l
}

// answered adapts the size of future batches to the size of replies. The given number of requests got replies of that many bytes
// in total.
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
	done    chan outcome // buffered, so that sending the outcome never blocks
	results bool         // see Request.returnsResults
	timeout time.Duration
	ended   <-chan time.Time // closed when the request's call has ended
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

// share sends the first attempt of a call in a batch with other requests. It returns errAlone if the request must be sent by
// itself.
func (l *lane) share(k *call, timeout time.Duration) (*nats.Msg, error) {
	if l.parts.Load() == 1 {
		return nil, errAlone
	}
	// The body is copied: if the context ends, the call returns and its caller may reuse the body before the batch is sent.
	r := &k.request
	p := &parcel{kvpb.NewBatchPart(r.Subject, r.Header, bytes.Clone(r.Body)), make(chan outcome, 1), r.returnsResults(), timeout, k.ended}
	from := fair.CallOf(k.ctx)
	class := batchClass{busy: from != nil && from.Busy, results: p.results}
	l.mu.Lock()
	l.waiting[class] = append(l.waiting[class], p)
	first := len(l.waiting[class]) == 1
	l.mu.Unlock()
	if first {
		runtime.Gosched() // let other runnable goroutines add their requests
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

// fitting returns how many requests from the start of the list fit into one batch. The result is at least 1.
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

// send sends a batch, and passes the outcome of each request to its caller.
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
		return nil, errAlone // a header is not valid UTF-8
	}
	m := &nats.Msg{Subject: l.subject, Header: header, Data: body}
	reply, err := l.exchange(m, parcels)
	if errors.Is(err, nats.ErrMaxPayload) {
		return nil, errAlone // a single part is too large, or a new server has a lower limit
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

// exchange sends a batch, and waits for the reply as long as any of the batch's calls is waiting. The server is told the shortest
// of the calls' timeouts, so that even the call with that timeout learns of a refusal in time. After such a refusal, the other
// calls repeat their requests.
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
