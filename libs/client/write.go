package client

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
)

// WriteOption says how to write.
type WriteOption func(*writeOptions)

type writeOptions struct {
	prev         bool
	ifRevision   *int64
	lease        int64
	ttl          time.Duration
	msgID        string
	bucketOwned  bool
	keepLease    bool
	neverExpires bool
	renew        bool
	add, bound   *int64
}

// WithPrev asks for the state before.
func WithPrev() WriteOption { return func(o *writeOptions) { o.prev = true } }

// IfRevision writes only if the key's ModRevision is n, or, for 0, if the key
// does not exist; ErrCompareFailed otherwise. In a transaction use If.
func IfRevision(n int64) WriteOption { return func(o *writeOptions) { o.ifRevision = &n } }

// WithLease attaches a put key to a lease.
func WithLease(id int64) WriteOption { return func(o *writeOptions) { o.lease = id } }

// WithTTL gives a put key a time to live of its own, rounded up to milliseconds, from
// api.MinTTLMillis on: it is deleted that long after its last put, and watchers
// are told that it expired. A later put without WithTTL makes it stay. Not
// together with WithLease; 0 is none. Additions differ: see Client.Add.
func WithTTL(d time.Duration) WriteOption { return func(o *writeOptions) { o.ttl = wholeMillis(d) } }

// KeepLease leaves a put key with the lease or the time to live that it has; the latter starts again. The
// key must exist. Not together with WithLease or WithTTL.
func KeepLease() WriteOption { return func(o *writeOptions) { o.keepLease = true } }

// WithBucketOwned gives a key that the put creates to the KeyValue bucket of its prefix, if there is one, so
// that it is deleted with the bucket. It needs cluster version 7.
func WithBucketOwned() WriteOption { return func(o *writeOptions) { o.bucketOwned = true } }

// NeverExpires gives a put key the setting "Nats-TTL: never" of the KeyValue API, so that it stays whatever time to live its
// bucket gets. Not together with WithLease, WithTTL or KeepLease. It needs cluster version 10.
func NeverExpires() WriteOption { return func(o *writeOptions) { o.neverExpires = true } }

// MsgID is the id under which the write takes effect once, instead of one that
// the client makes: a program that kept it can repeat the write after a restart.
// The same id with another request is ErrBadRequest. In a transaction use
// Txn.MsgID.
func MsgID(id string) WriteOption { return func(o *writeOptions) { o.msgID = id } }

func writeOptionsOf(opts []WriteOption) writeOptions {
	var o writeOptions
	for _, opt := range opts {
		opt(&o)
	}
	return o
}

// PutResult is what a put did.
type PutResult struct {
	Revision int64 // of the put
	// KV is the state after, without the value.
	KV KeyValue
	// Prev is the state before, if WithPrev asked for it and the key existed.
	Prev *KeyValue
	// Sum is the key's value after the operation Add.
	Sum int64
	// Omitted: the put took effect under an earlier attempt whose result was
	// not kept, or its result was too large to send, so that Prev is not known.
	Omitted bool
}

// Put writes a key.
func (c *Client) Put(ctx context.Context, key string, value []byte, opts ...WriteOption) (*PutResult, error) {
	return c.put(ctx, key, value, writeOptionsOf(opts))
}

func (c *Client) put(ctx context.Context, key string, value []byte, o writeOptions) (*PutResult, error) {
	s := Key(key)
	if err := s.check(); err != nil {
		return nil, err
	}
	tokens, err := subject.Encode(s.key)
	if err != nil || o.prev || o.keepLease || o.bucketOwned || o.neverExpires || o.renew {
		return c.putByTxn(ctx, key, value, o)
	}
	msg, err := c.do(ctx, transport.Request{Subject: api.SubjectPut + tokens, Header: o.header(), Body: value, Write: true}, true)
	if err != nil {
		return nil, err
	}
	r := reply{header: msg.Header}
	res := &PutResult{Revision: r.number(api.HeaderRevision), KV: r.keyValue(key, nil), Sum: sumOf(msg.Data)}
	res.Omitted = msg.Header.Get(api.HeaderOmitted) == "true"
	return res, r.err
}

// DeleteResult is what a delete did.
type DeleteResult struct {
	Revision int64 // the store's after it
	Deleted  int64 // keys
	Prev     []KeyValue
	Omitted  bool // as in PutResult
}

// Delete removes a key; one that does not exist is no error.
func (c *Client) Delete(ctx context.Context, key string, opts ...WriteOption) (*DeleteResult, error) {
	o, s := writeOptionsOf(opts), Key(key)
	if err := s.check(); err != nil {
		return nil, err
	}
	tokens, err := subject.Encode(s.key)
	if err != nil || o.prev {
		return c.deleteByTxn(ctx, key, o)
	}
	msg, err := c.do(ctx, transport.Request{Subject: api.SubjectDelete + tokens, Header: o.header(), Write: true}, true)
	if err != nil {
		return nil, err
	}
	r := reply{header: msg.Header}
	res := &DeleteResult{Revision: r.number(api.HeaderRevision), Deleted: r.number(api.HeaderDeleted)}
	return res, r.err
}

// DeleteRange removes the keys of a span, up to api.MaxLargeDeleteKeys, in one
// revision.
func (c *Client) DeleteRange(ctx context.Context, s Span, opts ...WriteOption) (*DeleteResult, error) {
	o := writeOptionsOf(opts)
	if err := s.check(); err != nil {
		return nil, err
	}
	if o.ifRevision != nil {
		return nil, api.Errorf(api.KindBadRequest, "IfRevision applies to a single key: use a transaction to compare a span")
	}
	var resp kvpb.DeleteRangeResponse
	req := &kvpb.DeleteRangeRequest{Key: s.key, RangeEnd: s.end, PrevKv: o.prev}
	if _, err := c.call(ctx, api.SubjectDeleteRange, o.msgID, req, &resp); err != nil {
		return nil, err
	}
	res := deleteResultOf(&resp)
	res.Omitted = o.prev && res.Deleted > 0 && len(res.Prev) == 0
	return res, nil
}

func (o writeOptions) header() nats.Header {
	h := nats.Header{}
	if o.ifRevision != nil {
		h[api.HeaderIfRevision] = decimal(*o.ifRevision)
	}
	if o.lease != 0 {
		h.Set(api.HeaderLease, fmt.Sprintf("%016x", uint64(o.lease)))
	}
	if o.ttl != 0 {
		h.Set(api.HeaderTTL, o.ttl.String())
	}
	if o.add != nil {
		h[api.HeaderAdd] = decimal(*o.add)
	}
	if o.bound != nil {
		h[api.HeaderBound] = decimal(*o.bound)
	}
	if o.msgID != "" {
		h.Set(api.HeaderMsgID, o.msgID)
	}
	return h
}

// wholeMillis rounds d to the milliseconds of the wire. It rounds away from zero, because 0 means no limit.
func wholeMillis(d time.Duration) time.Duration {
	rounded := d.Truncate(time.Millisecond)
	switch {
	case d > rounded && rounded <= math.MaxInt64-time.Millisecond:
		return rounded + time.Millisecond
	case d < 0:
		return min(rounded, -time.Millisecond)
	}
	return rounded
}

func putResultOf(r *kvpb.PutResponse) *PutResult {
	res := &PutResult{Revision: r.GetRevision(), KV: keyValueOf(r.GetKv()), Prev: optional(r.GetPrevKv())}
	res.Sum, res.KV.Value = sumOf(res.KV.Value), nil
	return res
}

func deleteResultOf(r *kvpb.DeleteRangeResponse) *DeleteResult {
	return &DeleteResult{Revision: r.GetRevision(), Deleted: r.GetDeleted(), Prev: keyValuesOf(r.GetPrevKvs())}
}
