package wire

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// AnswerBytesMax is the size of the largest reply body that the bus carries, leaving room for headers.
const AnswerBytesMax = api.MaxPayloadBytes - 64<<10

// Answer is the encoded reply to a request.
type Answer struct {
	Header nats.Header
	Body   []byte
	// Response is the message that was encoded, or nil for errors and pre-encoded answers.
	Response proto.Message
}

// Answer encodes a response in the same encoding as the request. revision is the store's revision for the reply's headers. If a
// page of results does not fit into a message, Answer shortens the page. That happens because JSON can be several times as large
// as the data in it. A response that cannot be shortened enough fails with too_large, unless AllowLargeReply permits its size.
func (r *Request) Answer(resp proto.Message, revision int64) (Answer, error) {
	a, err := r.write(resp, revision)
	for err == nil && !r.Fits(a) {
		if r.form == formValue || !shorten(resp, 0.9*float64(r.BodyBytesMax(a.Header))/float64(len(a.Body))) {
			if r.FitsLarge(a) && hasLargeValue(resp.ProtoReflect()) {
				return a, nil
			}
			return a, r.ErrTooLarge(a)
		}
		a, err = r.write(resp, revision)
	}
	return a, err
}

// Encoded is like Answer, for a response that is already encoded as protobuf. of is an empty message of the response's type.
func (r *Request) Encoded(body []byte, of proto.Message, revision int64) (Answer, error) {
	if r.form == formProtobuf {
		return Answer{Header: nats.Header{api.HeaderRevision: {number(revision)}, api.HeaderContentType: {api.ContentProtobuf}}, Body: body}, nil
	}
	if err := proto.Unmarshal(body, of); err != nil {
		return Answer{}, err
	}
	return r.Answer(of, revision)
}

// JSON reports whether the reply is in JSON, which can be several times as large as its content.
func (r *Request) JSON() bool { return r.form == formJSON }

// Result encodes the result of the request's command. If that does not fit into a message, the reply has only the outcome of the
// write, without the values that it has read, and has the header api.HeaderOmitted.
func (r *Request) Result(res mvcc.Result) (Answer, error) {
	if res.Err != nil {
		return Answer{}, res.Err
	}
	resp, err := r.response(&res)
	if err != nil {
		return Answer{}, err
	}
	a, err := r.write(resp, res.Revision)
	if err == nil && !r.Fits(a) {
		a, err = r.write(res.Outcome(), res.Revision)
		res.Omitted = true
	}
	if err == nil && res.Omitted {
		a.Header[api.HeaderOmitted] = []string{"true"}
	}
	if err == nil && res.Duplicate {
		a.Header[api.HeaderDuplicate] = []string{"true"}
	}
	return a, err
}

// response converts a command's result into the response to the request. The two differ for requests that are executed as a
// transaction, such as an unlock.
func (r *Request) response(res *mvcc.Result) (proto.Message, error) {
	switch ask := r.Ask.(type) {
	case *kvpb.UnlockRequest:
		return lock.Unlocked(ask, res.Response.(*kvpb.TxnResponse))
	case *kvpb.ProclaimRequest:
		return lock.Proclaimed(ask, res.Response.(*kvpb.TxnResponse))
	}
	return res.Response, nil
}

// write writes a response in the request's form.
func (r *Request) write(resp proto.Message, revision int64) (a Answer, err error) {
	if r.form != formValue {
		a.Header = nats.Header{api.HeaderRevision: {number(revision)}}
	}
	switch r.form {
	case formValue:
		a, err = r.writeValue(resp, revision)
	case formList:
		a.Body, err = kvjson.ListAnswer(r.Ask.(*kvpb.RangeRequest), resp.(*kvpb.RangeResponse))
	case formProtobuf:
		a.Header[api.HeaderContentType] = []string{api.ContentProtobuf}
		a.Body, err = marshal(resp)
	default:
		a.Body, err = kvjson.Marshal(resp)
	}
	a.Response = resp
	return a, err
}

// writeValue writes the response to a request for one key.
func (r *Request) writeValue(resp proto.Message, revision int64) (Answer, error) {
	switch resp := resp.(type) {
	case *kvpb.PutResponse:
		// The body is the previous value or the sum of an addition. No request gets both.
		return Answer{Header: keyHeader(resp.Kv, revision), Body: cmp.Or(resp.PrevKv, resp.Kv).GetValue()}, nil
	case *kvpb.DeleteRangeResponse:
		a := Answer{Header: nats.Header{api.HeaderRevision: {number(revision)}, api.HeaderDeleted: {number(resp.Deleted)}}}
		if len(resp.PrevKvs) > 0 {
			a.Body = resp.PrevKvs[0].Value
		}
		return a, nil
	case *kvpb.RangeResponse:
		if len(resp.Kvs) > 0 {
			return Answer{Header: keyHeader(resp.Kvs[0], revision), Body: resp.Kvs[0].Value}, nil
		}
		e := api.Errorf(api.KindNotFound, "the key %q does not exist", r.Ask.(*kvpb.RangeRequest).Key)
		e.Revision = revision
		return Answer{}, e
	}
	return Answer{}, fmt.Errorf("%T is not a single-key reply", resp)
}

// keyHeader describes the current state of a key; kv is nil if that is unknown.
func keyHeader(kv *kvpb.KeyValue, revision int64) nats.Header {
	if kv == nil {
		return nats.Header{api.HeaderRevision: {number(revision)}}
	}
	// Every get and put passes here. To save allocations, the values of the usual headers share one string and one array.
	names := [...]string{api.HeaderRevision, api.HeaderCreateRevision, api.HeaderModRevision, api.HeaderVersion, api.HeaderTime}
	var ends [len(names) + 1]int
	text := make([]byte, 0, 128)
	for i, n := range [...]int64{revision, kv.CreateRevision, kv.ModRevision, kv.Version} {
		text = strconv.AppendInt(text, n, 10)
		ends[i+1] = len(text)
	}
	count := len(names) - 1
	if kv.TimeNanos != 0 {
		text, count = api.AppendTime(text, kv.TimeNanos), len(names)
		ends[count] = len(text)
	}
	h, all, values := nats.Header{}, string(text), make([]string, count)
	for i := range values {
		values[i] = all[ends[i]:ends[i+1]]
		h[names[i]] = values[i : i+1 : i+1]
	}
	if kv.Lease != 0 {
		h[api.HeaderLease] = []string{fmt.Sprintf("%016x", uint64(kv.Lease))}
	}
	if kv.TtlMillis != 0 {
		h[api.HeaderTTL] = []string{(time.Duration(kv.TtlMillis) * time.Millisecond).String()}
	}
	api.SetMetadata(h, 0, kv.Author, kv.Note)
	return h
}

func number(n int64) string { return strconv.FormatInt(n, 10) }
