package server

import (
	"cmp"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/wire"
)

// batch is a message with several requests, its parts. Each part is served as if it had come by itself. Their answers are sent in
// one reply, when the last part has been answered.
type batch struct {
	*request
	answers []*kvpb.BatchPart
	parts   []part
	room    int64 // the bytes that the reply has for the answers
	// left counts the parts that have not been answered.
	left    atomic.Int64
	bytes   atomic.Int64 // the size of the answers so far
	refused atomic.Int64 // the number of parts that a quota has refused
}

// part is a request's place in a batch, and the destination of its answer.
type part struct {
	in *batch
	at int
	// Until the whole batch is answered, the memory of this part's answer is charged to its sender in Server.gathered. sender and
	// bytes record that charge.
	sender fair.Sender
	bytes  int64
}

// batch returns the batch that contains the request, or nil if it came by itself.
func (r *request) batch() *batch {
	if p, ok := r.to.(*part); ok {
		return p.in
	}
	return nil
}

// noRoomBytes is the maximum size of the error that replaces an answer for which the batch's reply has no room.
const noRoomBytes = 384

// serveBatch serves the requests in a batch. Except for parts that have to wait, their proposals and reads reach the consensus
// goroutine together, in one step.
func serveBatch(r *request) {
	if err := r.checkReplyMin(); err != nil {
		r.Fail(err)
		return
	}
	r.term = cmp.Or(stamp.TermOf(r.Msg.Header), r.term) // the KeyValue API of 0.10.0 names it in the batch
	ask := r.Parsed.Ask.(*kvpb.Batch)
	b := &batch{request: r, answers: make([]*kvpb.BatchPart, len(ask.Parts)), parts: make([]part, len(ask.Parts))}
	b.room = int64(r.Parsed.BodyBytesMax(nil) - noRoomBytes*len(ask.Parts))
	b.left.Store(int64(len(ask.Parts)))
	r.server.Raft.Together(func() {
		for i, p := range ask.Parts {
			b.parts[i] = part{in: b, at: i}
			servePart(p, &b.parts[i])
		}
	})
}

// deliver records the answer to one part. After the last part, it sends the reply of the batch.
func (p *part) deliver(r *request, a wire.Answer) {
	b, part := p.in, kvpb.NewBatchPart("", r.server.withNode(a.Header), a.Body)
	p.sender, p.bytes = r.Sender(), int64(proto.Size(part))
	b.server.gathered.Add(p.sender, p.bytes)
	if b.bytes.Add(p.bytes) > b.room {
		e := api.Errorf(api.KindTimeout, "the reply does not fit into the batch's reply: repeat the request by itself")
		part = kvpb.NewBatchPart("", e.Header(), e.Body())
	}
	b.answers[p.at] = part
	if b.left.Add(-1) > 0 {
		return
	}
	defer func() {
		for _, held := range b.parts {
			b.server.gathered.Add(held.sender, -held.bytes)
		}
	}()
	all, err := proto.Marshal(&kvpb.Batch{Parts: b.answers})
	b.Reply(wire.Answer{Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Body: all}, err)
}
