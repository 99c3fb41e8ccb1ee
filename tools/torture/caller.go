//go:build linux

package main

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// caller sends a request and returns its answer. The error of a write tells by
// its kind whether the outcome is unknown.
type caller interface {
	call(ctx context.Context, req proto.Message, msgID string) (answer, error)
}

// answer is one that may be a repetition, which then may lack what was large.
type answer struct {
	proto.Message
	repeated bool
}

// libCaller is the Go client: it repeats a request until its context ends.
type libCaller struct{ c *client.Client }

func (l libCaller) call(ctx context.Context, req proto.Message, msgID string) (answer, error) {
	switch req := req.(type) {
	case *kvpb.PutRequest:
		opts := []client.WriteOption{client.MsgID(msgID)}
		if req.Lease != 0 {
			opts = append(opts, client.WithLease(req.Lease))
		}
		res, err := l.c.Put(ctx, string(req.Key), req.Value, opts...)
		if err != nil {
			return answer{}, err
		}
		return answer{Message: &kvpb.PutResponse{Revision: res.Revision, Kv: res.KV.Proto()}}, nil
	case *kvpb.DeleteRangeRequest:
		span := client.Key(string(req.Key))
		if len(req.RangeEnd) > 0 {
			span = client.Interval(string(req.Key), string(req.RangeEnd))
		}
		res, err := l.c.DeleteRange(ctx, span, client.MsgID(msgID))
		if err != nil {
			return answer{}, err
		}
		return answer{Message: &kvpb.DeleteRangeResponse{Revision: res.Revision, Deleted: res.Deleted}}, nil
	case *kvpb.RangeRequest:
		resp := &kvpb.RangeResponse{}
		return answer{Message: resp}, l.c.Call(ctx, api.SubjectRange, req, resp)
	case *kvpb.TxnRequest:
		resp := &kvpb.TxnResponse{}
		err := l.c.Call(ctx, api.SubjectTxn, req, resp)
		return answer{resp, resp.ResultsOmitted}, err
	case *kvpb.CompactRequest:
		resp := &kvpb.CompactResponse{}
		return answer{Message: resp}, l.c.Call(ctx, api.SubjectCompact, req, resp)
	}
	return answer{}, errors.New("no such request")
}

// rawCaller speaks the protocol itself, on one connection, and sends each
// request once: its user decides what to do about an unknown outcome.
type rawCaller struct {
	nc *nats.Conn
	// patience is how long an answer is waited for.
	patience time.Duration
}

func (r rawCaller) call(ctx context.Context, req proto.Message, msgID string) (answer, error) {
	m, err := protobufBodies.request(req)
	if err != nil {
		return answer{}, err
	}
	if msgID != "" {
		m.Header.Set(api.HeaderMsgID, msgID)
	}
	reply, err := r.send(ctx, m)
	if err != nil {
		return answer{}, err
	}
	resp, err := protobufBodies.response(req, reply)
	return answer{resp, duplicate(reply)}, err
}

// send is one attempt. Without a reply, the kind of the error says what is known of the outcome.
func (r rawCaller) send(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, r.patience)
	defer cancel()
	reply, err := r.nc.RequestMsgWithContext(ctx, m)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return nil, api.Errorf(api.KindNoLeader, "nobody takes %s", m.Subject)
	case errors.Is(err, nats.ErrReconnectBufExceeded), errors.Is(err, nats.ErrConnectionReconnecting), errors.Is(err, nats.ErrDisconnected):
		return nil, api.Errorf(api.KindUnavailable, "not connected")
	case err != nil:
		return nil, api.Errorf(api.KindTimeout, "%s: %v", m.Subject, err)
	}
	return reply, nil
}

func duplicate(m *nats.Msg) bool { return m.Header.Get(api.HeaderDuplicate) == "true" }
