package backend

import (
	"slices"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// A plain write has no reply subject, so it does not show which connection has sent it. The plain writes of a principal therefore
// share one ordered queue, the shared stream. As in JetStream, plain writes stay in order with all of the principal's writes to
// the same bucket:
//
//   - While a bucket has unfinished plain writes, its other writes join the shared stream. So do a connection's later
//     writes to any bucket, until those that have joined have ended.
//   - A write in the shared stream waits for the earlier ones that it must follow and that are still in other streams.
//
// Only the shared stream ever waits for another stream. Writes to buckets without unfinished plain writes do not wait for the
// shared stream, except as described above.

// bucketKey identifies a principal's writes to a bucket.
type bucketKey struct{ principal, bucket string }

// streamOf returns the stream (the ordered queue) that a new call belongs in, and records which calls in other streams it must
// wait for. mu is locked.
func (b *Backend) streamOf(c *call) *stream {
	own, shared, bucket := c.connection(), streamKey{principal: c.Principal}, bucketKey{c.Principal, c.Bucket}
	switch {
	case own == shared:
		if b.plain[bucket] == 0 {
			for key, s := range b.streams {
				if key != shared && key.principal == c.Principal && (s.severalBuckets || s.last.Bucket == c.Bucket) {
					c.follow(s.last)
				}
			}
		}
		b.plain[bucket]++
	case b.plain[bucket] > 0 || b.joined[own] != nil:
		if s := b.streams[own]; s != nil {
			c.follow(s.last)
		}
		c.joined, b.joined[own] = true, c
		own = shared
	}
	s := b.streams[own]
	if s == nil {
		s = &stream{key: own, last: c}
		b.streams[own] = s
	}
	s.severalBuckets, s.last = s.severalBuckets || s.last.Bucket != c.Bucket, c
	return s
}

// connection returns the key of the stream that has the writes of the call's connection. For a write without a reply subject,
// that is the stream that all such writes of the principal share.
func (c *call) connection() streamKey { return streamKey{c.Principal, fair.Inbox(c.Reply)} }

func (c *call) follow(earlier *call) {
	if !earlier.ended {
		c.follows, earlier.followed = append(c.follows, earlier), true
	}
}

// blocked reports whether the first waiting call must wait for an unfinished call in another stream.
func (s *stream) blocked() bool {
	return len(s.waiting) > 0 && slices.ContainsFunc(s.waiting[0].follows, func(c *call) bool { return !c.ended })
}

// end is called once for each call of a stream, when it has ended. mu is locked.
func (b *Backend) end(c *call) {
	c.ended, c.follows = true, nil
	own, shared := c.connection(), streamKey{principal: c.Principal}
	if bucket := (bucketKey{c.Principal, c.Bucket}); own == shared {
		b.plain[bucket]--
		if b.plain[bucket] == 0 {
			delete(b.plain, bucket)
		}
	}
	if b.joined[own] == c {
		delete(b.joined, own)
	}
	if s := b.streams[shared]; s != nil && c.followed {
		b.schedule(s)
	}
}
