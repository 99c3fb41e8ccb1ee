package wire

import (
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/internal/protocol/advice"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/elements"
)

// form is the encoding of a request and of its reply.
type form int

const (
	formJSON form = iota
	formProtobuf
	formList  // JSON, with the keys relative to the list's prefix
	formValue // the value of one key as the body, the rest as headers
)

// The headers that reads take as options.
var readOptions = []string{api.HeaderAtRevision, api.HeaderConsistency, api.HeaderMinRevision}

// The headers that writes with a message as their body take as options.
var writeOptions = []string{api.HeaderNote}

// bodyReader returns the reader of requests whose body is a message.
func bodyReader(of protoreflect.MessageType) reader {
	return func(r *Request, m *nats.Msg) (headers, error) { return r.readBody(m, of.New().Interface()) }
}

func (r *Request) readBody(m *nats.Msg, ask proto.Message) (h headers, err error) {
	r.Ask = ask
	var known []string
	if _, reads := r.Ask.(*kvpb.RangeRequest); reads {
		known = readOptions
	} else if kvpb.TakesNote(r.Ask) {
		known = writeOptions
	}
	if h, err = parseHeaders(m.Header, known...); err != nil {
		return nil, err
	}
	if r.form, err = h.form(); err != nil {
		return nil, err
	}
	if _, batch := r.Ask.(*kvpb.Batch); batch && r.form != formProtobuf {
		return nil, api.Errorf(api.KindBadRequest, "a batch is protobuf: send it with %s: %s", api.HeaderContentType, api.ContentProtobuf)
	}
	return h, r.form.unmarshal(m.Data, ask)
}

// readFanout reads a request that has no headers.
func readFanout(r *Request, m *nats.Msg) (headers, error) {
	ask := &kvpb.FeedRequest{}
	r.Ask, r.form = ask, formProtobuf
	return nil, r.form.unmarshal(m.Data, ask)
}

func readGet(r *Request, m *nats.Msg) (headers, error) {
	key, h, err := r.readKey(m, readOptions...)
	if err != nil {
		return nil, err
	}
	if len(m.Data) > 0 {
		return nil, api.Errorf(api.KindBadRequest, "a get must not have a body: the key is in the subject, options are headers")
	}
	r.Ask = &kvpb.RangeRequest{Key: key}
	return h, nil
}

func readPut(r *Request, m *nats.Msg) (headers, error) {
	key, h, err := r.readKey(m, api.HeaderIfRevision, api.HeaderPrev, api.HeaderLease, api.HeaderTTL, api.HeaderAdd, api.HeaderBound, api.HeaderNote)
	if err != nil {
		return nil, err
	}
	ask := &kvpb.PutRequest{Key: key, Value: m.Data}
	r.Ask = ask
	if ask.PrevKv, err = h.flag(api.HeaderPrev); err != nil {
		return nil, err
	}
	if ask.Lease, err = h.lease(); err != nil {
		return nil, err
	}
	if ask.Add, err = h.integer(api.HeaderAdd); err != nil {
		return nil, err
	}
	if ask.Bound, err = h.integer(api.HeaderBound); err != nil {
		return nil, err
	}
	ask.TtlMillis, err = h.ttl()
	return h, err
}

func readDelete(r *Request, m *nats.Msg) (headers, error) {
	key, h, err := r.readKey(m, api.HeaderIfRevision, api.HeaderPrev, api.HeaderNote)
	if err != nil {
		return nil, err
	}
	if len(m.Data) > 0 {
		return nil, api.Errorf(api.KindBadRequest, "a delete must not have a body: the key is in the subject, options are headers")
	}
	ask := &kvpb.DeleteRangeRequest{Key: key}
	r.Ask = ask
	ask.PrevKv, err = h.flag(api.HeaderPrev)
	return h, err
}

// readKey reads the subject and the headers of a request for one key.
func (r *Request) readKey(m *nats.Msg, known ...string) (key []byte, h headers, err error) {
	r.form = formValue
	if key, err = r.onSubject(m); err != nil {
		return nil, nil, err
	}
	h, err = parseHeaders(m.Header, known...)
	return key, h, err
}

// onSubject decodes the key or name that the subject ends with.
func (r *Request) onSubject(m *nats.Msg) ([]byte, error) {
	n := len(r.Operation.Subjects[0]) - len(">")
	return advice.Key(m.Subject[:n], m.Subject[n:])
}

func readList(r *Request, m *nats.Msg) (headers, error) {
	prefix := ""
	if len(m.Subject) > len(api.SubjectList) {
		prefix = m.Subject[len(api.SubjectList)+1:]
	}
	key, end, err := advice.Prefix(api.SubjectList, prefix)
	if err != nil {
		return nil, err
	}
	h, err := parseHeaders(m.Header, readOptions...)
	if err != nil {
		return nil, err
	}
	if f, err := h.form(); err != nil {
		return nil, err
	} else if f != formJSON {
		return nil, api.Errorf(api.KindBadRequest, "a list is JSON only: %s takes protobuf", api.SubjectRange)
	}
	r.form = formList
	r.Ask, err = kvjson.ParseList(m.Data, key, end)
	return h, err
}

// unmarshal decodes a body in the form f. It refuses unknown fields, in protobuf as in JSON.
func (f form) unmarshal(body []byte, m proto.Message) error {
	if f == formJSON {
		return kvjson.Unmarshal(body, m)
	}
	if err := elements.Check(body, m); err != nil {
		return err
	}
	if err := kvpb.Unmarshal(body, m); err != nil {
		return api.Errorf(api.KindBadRequest, "the body is not a valid %s: %v", m.ProtoReflect().Descriptor().Name(), err)
	}
	if kvpb.HasUnknown(m) {
		return api.Errorf(api.KindBadRequest, "the body has fields that this version of %s does not know", m.ProtoReflect().Descriptor().Name())
	}
	return nil
}
