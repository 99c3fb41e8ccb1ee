package history

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// answer returns the headers and the body of the reply to a request. The reply reflects everything that was published before the
// request arrived.
func (q *Server) answer(op operation, m *nats.Msg, sender fair.Sender) (nats.Header, []byte, error) {
	req, err := parseRequest(op, m)
	if err != nil {
		return nil, nil, err
	}
	req.sender = sender
	s, err := q.source.Snapshot(q.ctx)
	if err != nil {
		return nil, nil, err
	}
	body, err := q.encode(op, s, req, q.ReplyLimit(req.principal, m.Header))
	if err != nil {
		return nil, nil, err
	}
	if err := q.source.Check(); err != nil {
		return nil, nil, err
	}
	h := nats.Header{
		api.HeaderEpoch:    {s.Epoch().String()},
		api.HeaderSequence: {"0"},
	}
	if req.protobuf {
		h[api.HeaderContentType] = []string{api.ContentProtobuf}
	}
	return h, body, nil
}

// headerBytes bounds the headers of an answer. Any byte of the replica's name may be escaped.
func (q *Server) headerBytes() int { return 320 + 3*len(q.Name) }

// encode computes and encodes an answer that fits into limit bytes. JSON can be several times as large as the data in it, so
// encode retries with smaller pages until the answer fits.
func (q *Server) encode(op operation, s *fanout.Snapshot, req *request, limit int) (body []byte, err error) {
	room := min(limit-q.headerBytes(), answerBytesMax)
	for req.bytes = min(fanout.HistoryBytes, max(1, room/4*3)); req.bytes > 0; req.bytes /= 8 {
		m, err := op.answer(q, s, req)
		if err != nil {
			return nil, err
		}
		smallest := req.bytes < 8 || hasOneEvent(m)
		if req.protobuf {
			body, err = proto.Marshal(m)
		} else {
			body, err = kvjson.Marshal(m)
		}
		if err != nil || len(body) <= room {
			return body, err
		}
		// A single event with large values may exceed room, as long as it fits into limit. For JSON, a smaller page is tried
		// first.
		if (req.protobuf || smallest) && len(body) <= limit-q.headerBytes() {
			return body, nil
		}
		if smallest {
			break
		}
	}
	if room < answerBytesMax || req.protobuf {
		return nil, api.ErrReplyTooLarge(len(body)+q.headerBytes(), limit)
	}
	return nil, api.Errorf(api.KindTooLarge, "an event takes more than %d bytes in JSON: request it with %s: %s",
		answerBytesMax, api.HeaderContentType, api.ContentProtobuf)
}

// hasOneEvent reports whether an answer is a page of the history that cannot be made smaller.
func hasOneEvent(answer proto.Message) bool {
	page, ok := answer.(*kvpb.HistoryResponse)
	return ok && len(page.Events) == 1
}

// asError converts an error into the api.Error that the client gets.
func asError(err error) *api.Error {
	var e *api.Error
	switch {
	case errors.As(err, &e):
		return e
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, nats.ErrConnectionClosed):
		return api.Errorf(api.KindUnavailable, "no node returned the history in time: %v", err)
	}
	return api.Errorf(api.KindInternal, "%v", err)
}
