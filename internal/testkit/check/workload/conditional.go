package workload

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	counters = 2
	// maxAmount is so large that two additions practically never have the same amount. An event therefore tells
	// which addition made it, as it does for a put.
	maxAmount = 1 << 40
)

// NextConditional draws a put or a delete of one key, and the mod revision that it requires: the one that the client saw last.
func (c *Client) NextConditional() (req proto.Message, ifRevision int64) {
	c.n++
	key := c.key()
	if c.rng.IntN(4) == 0 {
		return &kvpb.DeleteRangeRequest{Key: key}, c.known[string(key)]
	}
	return &kvpb.PutRequest{Key: key, Value: c.value(0)}, c.known[string(key)]
}

// NextAddition draws an addition to one of the counters /k/sum/N.
func (c *Client) NextAddition() *kvpb.PutRequest {
	amount := c.rng.Int64N(2*maxAmount) - maxAmount
	return &kvpb.PutRequest{Key: fmt.Appendf(nil, "/k/sum/%d", c.rng.IntN(counters)), Add: &amount}
}

// LearnRevision notes the mod revision of a key, as a failed conditional write reports it.
func (c *Client) LearnRevision(key []byte, modRevision int64) { c.known[string(key)] = modRevision }
