package watch

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/fanout"
)

// answer makes the answer to a request, from the state at this moment: what was
// published before the request arrived is in it.
func (q *requests) answer(op operation, m *nats.Msg, sender fair.Sender) (nats.Header, []byte, error) {
	req, err := parseRequest(op, m)
	if err != nil {
		return nil, nil, err
	}
	req.sender = sender
	if err := q.awake(); err != nil {
		return nil, nil, err
	}
	if err := q.rates.admit(q.ctx, q.r.permits, req.principal, time.Now()); err != nil {
		return nil, nil, err
	}
	s := q.r.published()
	body, err := q.encode(op, s, req, q.r.replyLimit(req.principal, m.Header))
	if err != nil {
		return nil, nil, err
	}
	if !s.Speaks(q.r.current.Load(), q.r.now()) {
		return nil, nil, api.Errorf(api.KindUnavailable, "this fan-out replica is no longer publishing: try again")
	}
	h := nats.Header{
		api.HeaderEpoch:    {s.Epoch().String()},
		api.HeaderSequence: {strconv.FormatUint(s.Sequence(), 10)},
	}
	if req.protobuf {
		h[api.HeaderContentType] = []string{api.ContentProtobuf}
	}
	return h, body, nil
}

// headerBytes bounds the headers of an answer. Any byte of the replica's name may be escaped.
func (q *requests) headerBytes() int { return 320 + 3*len(q.name) }

var (
	// errElsewhere: another replica answers the request.
	errElsewhere = errors.New("another replica is publishing")
	// errTakenOver: the replica that publishes now may have been a standby when the request arrived, and
	// then has not received it.
	errTakenOver = api.Errorf(api.KindUnavailable, "another fan-out replica has started publishing: try again")
)

// awake tells that the replica is wanted, and waits until it does not rest.
func (q *requests) awake() error {
	q.r.wanted.Notify()
	s := q.r.resting.Load()
	if s == nil {
		return nil
	}
	standbys := time.Now().Before(s.standbysUntil)
	select {
	case <-s.over:
		switch {
		case !s.elsewhere:
			return nil
		case standbys:
			return errTakenOver
		}
		return errElsewhere
	case <-time.After(storeTimeout):
		return api.Errorf(api.KindUnavailable, "the fan-out was idle and is not publishing yet: try again")
	}
}

// encode answers with as much as fits into a message. JSON can be several times
// as large as what it says.
func (q *requests) encode(op operation, s *fanout.Snapshot, req *request, limit int) (body []byte, err error) {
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
		// One event with large values may exceed the room. In JSON, a smaller page is tried first.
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

// asError is the error that a client gets.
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
