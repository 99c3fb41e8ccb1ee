package server

import (
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// batch is a message with several requests. Each is served as if it had come by
// itself, and their answers go out together with the last one.
type batch struct {
	*request
	answers []*kvpb.BatchPart
	parts   []part
	room    int64 // for the answers
	left    atomic.Int64
	bytes   atomic.Int64 // of the answers
	refused atomic.Int64 // parts past a quota
}

// part is a request's place in a batch, and the destination of its answer.
type part struct {
	in *batch
	at int
	// The answer takes bytes of its sender's share of Server.gathered until the batch is answered.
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

// noRoomBytes bounds the error that replaces an answer for which a batch has no room.
const noRoomBytes = 384

// serveBatch serves the requests of a batch. Consensus sees all of them at once.
func serveBatch(r *request) {
	if err := r.checkReplyMin(); err != nil {
		r.Fail(err)
		return
	}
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

// deliver takes the answer to one request, and sends all with the last one.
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
