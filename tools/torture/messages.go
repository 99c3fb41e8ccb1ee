//go:build linux

package main

import (
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
)

// encoding converts requests to NATS messages, and replies to responses. It uses the raw operations where they
// suffice, and bodies in its format otherwise.
type encoding struct {
	// header has the headers of a request with such a body.
	header    nats.Header
	marshal   func(proto.Message) ([]byte, error)
	unmarshal func([]byte, proto.Message) error
}

var (
	protobufBodies = encoding{nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, proto.Marshal, proto.Unmarshal}
	jsonBodies     = encoding{nil, kvjson.Marshal, kvjson.Unmarshal}
)

// operationOf returns the subject of a request. For a raw operation, that is the prefix of the subject, and
// the body is nil. Otherwise it is an empty response, into which the reply can be decoded.
func operationOf(req proto.Message) (name string, body proto.Message) {
	switch req := req.(type) {
	case *kvpb.PutRequest:
		return api.SubjectPut, nil
	case *kvpb.RangeRequest:
		if len(req.RangeEnd) == 0 && !req.KeysOnly && !req.CountOnly {
			return api.SubjectGet, nil
		}
		return api.SubjectRange, &kvpb.RangeResponse{}
	case *kvpb.DeleteRangeRequest:
		if len(req.RangeEnd) == 0 && !req.PrevKv {
			return api.SubjectDelete, nil
		}
		return api.SubjectDeleteRange, &kvpb.DeleteRangeResponse{}
	case *kvpb.TxnRequest:
		return api.SubjectTxn, &kvpb.TxnResponse{}
	case *kvpb.CompactRequest:
		return api.SubjectCompact, &kvpb.CompactResponse{}
	case *kvpb.LeaseGrantRequest:
		return api.SubjectLeaseGrant, &kvpb.LeaseGrantResponse{}
	}
	panic(fmt.Sprintf("no operation for a %T", req))
}

// keyOf returns the key of a raw operation.
func keyOf(req proto.Message) []byte { return req.(interface{ GetKey() []byte }).GetKey() }

func (e encoding) request(req proto.Message) (m *nats.Msg, err error) {
	name, body := operationOf(req)
	m = nats.NewMsg(name)
	if body != nil {
		maps.Copy(m.Header, e.header)
		m.Data, err = e.marshal(req)
		return m, err
	}
	tokens, err := subject.Encode(keyOf(req))
	m.Subject += tokens
	switch req := req.(type) {
	case *kvpb.PutRequest:
		m.Data = req.Value
		if req.Lease != 0 {
			m.Header.Set(api.HeaderLease, strconv.FormatUint(uint64(req.Lease), 16))
		}
		if req.Add != nil {
			m.Header.Set(api.HeaderAdd, strconv.FormatInt(*req.Add, 10))
		}
	case *kvpb.RangeRequest:
		if req.Serializable {
			m.Header.Set(api.HeaderConsistency, api.ConsistencySerializable)
		}
		if req.Revision != 0 {
			m.Header.Set(api.HeaderAtRevision, strconv.FormatInt(req.Revision, 10))
		}
	}
	return m, err
}

// response returns a refusal as an error.
func (e encoding) response(req proto.Message, reply *nats.Msg) (proto.Message, error) {
	name, body := operationOf(req)
	if err := api.ParseError(reply.Header, reply.Data); err != nil {
		var refused *api.Error
		if name == api.SubjectGet && errors.As(err, &refused) && refused.Kind == api.KindNotFound {
			return &kvpb.RangeResponse{Revision: refused.Revision}, nil
		}
		return nil, err
	}
	revision := number(reply, api.HeaderRevision)
	switch name {
	case api.SubjectPut:
		kv := state(reply, keyOf(req))
		kv.ModRevision, kv.Value = revision, reply.Data // the sum of an addition
		return &kvpb.PutResponse{Revision: revision, Kv: kv}, nil
	case api.SubjectGet:
		kv := state(reply, keyOf(req))
		kv.Value = reply.Data
		return &kvpb.RangeResponse{Revision: revision, Count: 1, Kvs: []*kvpb.KeyValue{kv}}, nil
	case api.SubjectDelete:
		return &kvpb.DeleteRangeResponse{Revision: revision, Deleted: number(reply, api.HeaderDeleted)}, nil
	}
	if err := e.unmarshal(reply.Data, body); err != nil {
		return nil, fmt.Errorf("%w: %s", errMalformedReply, err.Error()) // not wrapped, since its kind would claim a refusal
	}
	return body, nil
}

var errMalformedReply = errors.New("malformed reply")

// state is a key's as the headers tell it.
func state(m *nats.Msg, key []byte) *kvpb.KeyValue {
	lease, _ := strconv.ParseUint(m.Header.Get(api.HeaderLease), 16, 64) // as in number
	return &kvpb.KeyValue{
		Key: key, ModRevision: number(m, api.HeaderModRevision), Lease: int64(lease),
		CreateRevision: number(m, api.HeaderCreateRevision), Version: number(m, api.HeaderVersion),
	}
}

// number is a decimal header, 0 where it is absent.
func number(m *nats.Msg, name string) int64 {
	n, _ := strconv.ParseInt(m.Header.Get(name), 10, 64) // 0 shows in the judgement
	return n
}
