// Package workload draws the requests of clients that torture a store: the same
// mixture of reads, writes, deletes and transactions, whatever protocol carries
// them. Package check judges what comes of them.
//
// Clients contend for a few keys, /k/hot/N, and for groups of keys,
// /k/many/GROUP/N, that are changed and read together. No value is put twice.
package workload

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	hotKeys   = 6
	groups    = 12
	groupKeys = 6
	// pastRevisions is how far back reads of the past go.
	pastRevisions = 400
)

// Watched are ranges to watch: everything, and more and less of the keys.
var Watched = []struct{ Key, End string }{
	{"\x00", "\x00"}, {"/k/hot/", "/k/hot0"}, {"/k/many/", "/k/many0"}, {"/k/hot/1", ""}, {"/k/many/00", "/k/many/04"},
}

// Client draws the requests of one client, who does one thing at a time.
type Client struct {
	rng    *rand.Rand
	name   string
	prevKV bool
	n      int              // requests so far
	known  map[string]int64 // mod revisions of keys as it saw them last
}

// New makes a client whose name no other one has. With prevKV, half of its puts and
// deletes ask for what was there before.
func New(name string, rng *rand.Rand, prevKV bool) *Client {
	return &Client{rng: rng, name: name, prevKV: prevKV, known: map[string]int64{}}
}

// Next draws a request. Reads of the past are of revisions from oldest to newest.
func (c *Client) Next(oldest, newest int64) proto.Message {
	c.n++
	prev := c.prevKV && c.rng.IntN(2) == 0
	switch n := c.rng.IntN(100); {
	case n < 28:
		return &kvpb.PutRequest{Key: c.key(), Value: c.value(0), PrevKv: prev}
	case n < 42:
		return c.swap()
	case n < 50:
		return c.many()
	case n < 53:
		key, end := groupRange(c.rng.IntN(groups))
		return &kvpb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: prev}
	case n < 57:
		return &kvpb.DeleteRangeRequest{Key: c.key(), PrevKv: prev}
	case n < 77:
		return &kvpb.RangeRequest{Key: c.key()}
	}
	r := c.scan()
	switch n := c.rng.IntN(23); {
	case n < 7:
		r.Serializable = true
	case n < 13:
		r.Revision = max(oldest, newest-c.rng.Int64N(pastRevisions))
	}
	return r
}

// Learn takes what the answer to a request says of keys, and returns its revision.
func (c *Client) Learn(req, resp proto.Message) int64 {
	kvs := func(r *kvpb.RangeResponse) {
		for _, kv := range r.GetKvs() {
			c.known[string(kv.Key)] = kv.ModRevision
		}
	}
	switch resp := resp.(type) {
	case *kvpb.PutResponse:
		c.known[string(req.(*kvpb.PutRequest).Key)] = resp.Revision
	case *kvpb.RangeResponse:
		kvs(resp)
	case *kvpb.TxnResponse:
		if t := req.(*kvpb.TxnRequest); resp.Succeeded && t.Compare[0].Target == kvpb.Compare_MOD {
			c.known[string(t.Compare[0].Key)] = resp.Revision // it was a swap
		}
		for _, one := range resp.Responses {
			kvs(one.GetRange())
		}
	}
	return resp.(interface{ GetRevision() int64 }).GetRevision()
}

func hotKey(i int) []byte { return fmt.Appendf(nil, "/k/hot/%d", i) }

// groupKey is one of a group; the keys of some are no text.
func groupKey(group, i int) []byte {
	if group%4 == 3 {
		return append(fmt.Appendf(nil, "/k/many/%02d/", group), 0xff, byte(i))
	}
	return fmt.Appendf(nil, "/k/many/%02d/%d", group, i)
}

func groupRange(group int) (key, end []byte) {
	return fmt.Appendf(nil, "/k/many/%02d/", group), fmt.Appendf(nil, "/k/many/%02d0", group)
}

func (c *Client) key() []byte {
	if c.rng.IntN(2) == 0 {
		return hotKey(c.rng.IntN(hotKeys))
	}
	return groupKey(c.rng.IntN(groups), c.rng.IntN(groupKeys))
}

// value is one that no other write has. Some are larger than what the store
// remembers of an answer.
func (c *Client) value(part int) []byte {
	v := fmt.Sprintf("%s-%d-%d", c.name, c.n, part)
	switch c.rng.IntN(40) {
	case 0:
		v += strings.Repeat(".", 10<<10)
	case 1, 2, 3, 4, 5:
		v += strings.Repeat(".", c.rng.IntN(300))
	}
	return []byte(v)
}

// scan reads a range in one of many ways.
func (c *Client) scan() *kvpb.RangeRequest {
	r := &kvpb.RangeRequest{}
	r.Key, r.RangeEnd = groupRange(c.rng.IntN(groups))
	switch c.rng.IntN(7) {
	case 0:
		r.Key, r.RangeEnd, r.Limit = []byte("/k/"), []byte("/k0"), int64(1+c.rng.IntN(20))
	case 1:
		r.CountOnly = true
	case 2:
		r.KeysOnly = true
	case 3:
		r.SortTarget, r.SortOrder, r.Limit = kvpb.RangeRequest_MOD, kvpb.RangeRequest_DESCEND, 3
	case 4:
		r.Key, r.RangeEnd = []byte("/k/hot/"), []byte("/k/hot0")
	case 5:
		r.Key, r.RangeEnd = c.key(), nil
	}
	return r
}

// swap puts a key if it is still as the client saw it last, and reads it else.
func (c *Client) swap() *kvpb.TxnRequest {
	key := hotKey(c.rng.IntN(hotKeys))
	return &kvpb.TxnRequest{
		Compare: []*kvpb.Compare{{Target: kvpb.Compare_MOD, Key: key, Number: c.known[string(key)]}},
		Success: []*kvpb.RequestOp{put(key, c.value(0), true)},
		Failure: []*kvpb.RequestOp{get(key, nil)},
	}
}

// many changes several keys in one revision and reads some of them.
func (c *Client) many() *kvpb.TxnRequest {
	group := c.rng.IntN(groups - 1)
	key, end := groupRange(group)
	t := &kvpb.TxnRequest{Compare: []*kvpb.Compare{{Target: kvpb.Compare_VERSION, Result: kvpb.Compare_LESS, Key: groupKey(group, 0), Number: 3}}}
	for i := range 1 + c.rng.IntN(4) {
		t.Success = append(t.Success, put(groupKey(group, i), c.value(i), i%2 == 0))
	}
	t.Success = append(t.Success, get(key, end))
	t.Failure = append(t.Failure, get(key, end), deleteRange(key, end), put(groupKey(group+1, 0), c.value(8), false))
	if c.rng.IntN(2) == 0 {
		t.Failure = append(t.Failure, &kvpb.RequestOp{Request: &kvpb.RequestOp_Txn{Txn: &kvpb.TxnRequest{
			Compare: []*kvpb.Compare{{Target: kvpb.Compare_CREATE, Key: hotKey(0)}},
			Success: []*kvpb.RequestOp{put(hotKey(0), c.value(9), false)},
			Failure: []*kvpb.RequestOp{get(hotKey(0), nil)},
		}}})
	}
	return t
}

func put(key, value []byte, prev bool) *kvpb.RequestOp {
	return &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: key, Value: value, PrevKv: prev}}}
}

func get(key, end []byte) *kvpb.RequestOp {
	return &kvpb.RequestOp{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: key, RangeEnd: end}}}
}

func deleteRange(key, end []byte) *kvpb.RequestOp {
	return &kvpb.RequestOp{Request: &kvpb.RequestOp_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: true}}}
}
