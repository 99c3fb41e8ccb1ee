package history

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// decode decodes a request. A large request is decoded in admission.scan, which limits concurrency, and so also bounds the memory
// that invalid requests can take.
func (q *Server) decode(req *request, m ranged) (keys fanout.Range, err error) {
	if len(req.body) <= pendingBytes/pendingRequests {
		return req.decode(m)
	}
	q.scan(req.sender, func() { keys, err = req.decode(m) })
	return keys, err
}

// readable decodes a request, and fails unless the sender may read its range.
func (q *Server) readable(req *request, m ranged) (fanout.Range, error) {
	keys, err := q.decode(req, m)
	if err == nil && !req.permitted {
		err = q.permits.read(q.ctx, req.principal, req.token, keys)
		req.permitted = err == nil
	}
	return keys, err
}

// history answers kv.history from the events in memory, or asks the nodes for older events.
func (q *Server) history(s *fanout.Snapshot, req *request) (proto.Message, error) {
	m := new(kvpb.HistoryRequest)
	keys, err := q.readable(req, m)
	if err != nil {
		return nil, err
	}
	var answer *kvpb.HistoryResponse
	var question *fanout.StoreQuestion
	q.scan(req.sender, func() { answer, question, err = s.History(m, keys, req.bytes) })
	if err != nil || question == nil {
		return answer, err
	}
	if page := q.largeEvent.get(question.Request); page != nil && !s.MayHaveHidden(page.Events) {
		return question.Answer(page)
	}
	ctx, cancel := q.storeLimit.Apply(q.ctx, follow.Timeout)
	defer cancel()
	nodes := q.Nodes.With(delivery.HeaderForClient)
	page, err := feed.Ask(ctx, nodes, feed.SubjectAny, question.Request)
	if api.IsPurged(err) {
		return nil, err
	}
	if e, ok := errors.AsType[*api.Error](err); ok && e.Kind == api.KindCompacted {
		return nil, question.Compacted(e.Compacted)
	}
	if err != nil || question.Behind(page) {
		if page, err = feed.Ask(ctx, nodes, feed.SubjectLeader, question.Request); err != nil {
			return nil, err
		}
	}
	q.largeEvent.offer(question.Request, page)
	return question.Answer(page)
}

func (q *Server) sync(s *fanout.Snapshot, req *request) (proto.Message, error) {
	m := new(kvpb.SyncRequest)
	keys, err := q.decode(req, m)
	switch {
	case err != nil:
		return nil, err
	case len(m.Ranges) > 0 && len(keys.Key)+len(keys.End) > 0:
		return nil, api.Errorf(api.KindBadRequest, "the request has both ranges and a key or prefix: set only one")
	case len(m.Ranges) > 0:
		return q.confirm(s, req, m)
	case m.Events:
		return nil, api.Errorf(api.KindBadRequest, "events requires ranges: for the events of one key or prefix, use %s", api.SubjectHistory)
	}
	if err := q.permits.read(q.ctx, req.principal, req.token, keys); err != nil {
		return nil, err
	}
	var answer *kvpb.SyncResponse
	q.scan(req.sender, func() { answer = s.Sync(keys) })
	return answer, nil
}
