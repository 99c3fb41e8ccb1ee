package client

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
)

// longestConflictPause bounds the pause after another client has changed the key first.
const longestConflictPause = 100 * time.Millisecond

// Update replaces the value of a key by the result of fn atomically, and returns the new value.
// fn gets the current value, and whether the key exists. It is called again whenever another client
// writes the key meanwhile, for as long as ctx lives. An error of fn ends Update without a write.
// For a counter, use Add, which needs one request however many clients write the key.
//
// The write takes effect at most once. After ErrTimeout its outcome is unknown, so calling Update
// again may apply fn twice.
//
// Like Put, Update replaces the key's lease and time to live. Its options are WithLease, WithTTL
// and KeepLease; the last one has no effect if the key does not exist.
func (c *Client) Update(ctx context.Context, key string, fn func(value []byte, exists bool) ([]byte, error), opts ...WriteOption) ([]byte, error) {
	o := writeOptionsOf(opts)
	switch {
	case o.ifRevision != nil || o.msgID != "" || o.prev || o.bound != nil:
		return nil, api.Errorf(api.KindBadRequest, "Update does not take IfRevision, MsgID, WithPrev or WithBound")
	case o.keepLease && (o.lease != 0 || o.ttl != 0):
		return nil, api.Errorf(api.KindBadRequest, "KeepLease cannot be used with WithLease or WithTTL")
	}
	for pause := newBackoff(); ; {
		old, err := c.Get(ctx, key)
		exists := err == nil
		if !exists && !errors.Is(err, ErrNotFound) {
			return nil, err
		}
		value, err := fn(old.Value, exists)
		if err != nil {
			return nil, err
		}
		// Put retries the write with the same message id. Among its errors, only a failed comparison proves that the write had no
		// effect.
		_, err = c.Put(ctx, key, value, func(put *writeOptions) {
			*put = o
			put.ifRevision, put.keepLease = &old.ModRevision, o.keepLease && exists
		})
		switch {
		case err == nil:
			return value, nil
		case !errors.Is(err, ErrCompareFailed):
			return nil, err
		case !pause.sleep(ctx, longestConflictPause):
			return nil, transport.WithCause(api.Errorf(api.KindOverloaded, "%q was not updated: other clients changed it first", key), ctx)
		}
	}
}
