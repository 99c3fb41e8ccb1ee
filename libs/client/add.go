package client

import (
	"context"
	"errors"
	"strconv"
	"time"
)

// ErrSumOmitted is the error of a repeated Add whose key was purged after the first attempt. Do not repeat it again.
var ErrSumOmitted = errors.New("the addition has taken effect, but its sum is no longer known: read the key")

// WithBound limits the sum of an addition: it is the lowest sum for a negative amount, and the highest for a positive one. An
// addition that would cross it fails with ErrCompareFailed, and so does its whole transaction.
func WithBound(n int64) WriteOption { return func(o *writeOptions) { o.bound = &n } }

// RenewTTL is like WithTTL, but an addition also starts the time to live again if the key has one. So the counter expires that
// long after its last addition.
func RenewTTL(d time.Duration) WriteOption { return func(o *writeOptions) { o.ttl, o.renew = d, true } }

// Add adds amount to the value of a key in one request, and returns the sum. The value is a decimal integer, and a missing key
// counts as 0. Another value, or a sum beyond 64 bits, is ErrBadRequest. Add needs the permissions to read and write the key, and
// cluster version 10.
//
// The key expires when it would have without the addition: WithTTL applies only to a key without a time to live or a lease.
// RenewTTL and WithLease apply to any key, and replace either. Before cluster version 11, each addition starts the time to live again.
//
// The addition takes effect at most once. After ErrTimeout its outcome is unknown: to repeat it safely, use MsgID.
func (c *Client) Add(ctx context.Context, key string, amount int64, opts ...WriteOption) (int64, error) {
	o := writeOptionsOf(opts)
	o.add = &amount
	res, err := c.put(ctx, key, nil, o)
	if err != nil {
		return 0, err
	}
	if res.Omitted {
		return 0, ErrSumOmitted
	}
	return res.Sum, nil
}

// Add is Client.Add as an operation of a transaction. Its result is a Put with the Sum.
func Add(key string, amount int64, opts ...WriteOption) Op {
	o := writeOptionsOf(opts)
	o.add = &amount
	return putOp(key, nil, o)
}

// sumOf parses the value in the reply to a put. Only an addition has one, which is always a number.
func sumOf(value []byte) int64 {
	if len(value) == 0 {
		return 0
	}
	sum, _ := strconv.ParseInt(string(value), 10, 64)
	return sum
}
