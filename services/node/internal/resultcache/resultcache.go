// Package resultcache keeps the latest results that are too large to be stored with their message ids.
// Clients repeat a slow write and stop waiting for the first reply, so they would otherwise lose its results.
package resultcache

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// bytesMax bounds the encoded responses.
const bytesMax = 16 << 20

// Cache must see every applied entry. It is not safe for concurrent use. The zero value is empty.
type Cache struct {
	responses map[key][]byte
	order     []key // oldest first
	bytes     int
}

// key has the hash and the revision because an id can be used again once it is forgotten.
type key struct {
	principal, id, hash string
	revision            int64
}

func keyOf(cmd *command.Command, res *mvcc.Result) key {
	return key{cmd.Principal, cmd.MsgId, string(cmd.RequestHash), res.Revision}
}

// Remember adds the large results of entries. A purge empties the cache, which may have its values.
func (c *Cache) Remember(entries []mvcc.Entry, results [][]mvcc.Result) {
	for i := range entries {
		for n, cmd := range entries[i].Commands {
			switch res := &results[i][n]; {
			case res.Err != nil || res.Duplicate:
			case cmd.GetPurge() != nil:
				*c = Cache{}
			case cmd.MsgId != "" && !res.Omitted && proto.Size(res.Response) > api.DedupResultBytes:
				c.add(keyOf(cmd, res), res.Response)
			}
		}
	}
}

func (c *Cache) add(k key, response proto.Message) {
	encoded, err := proto.Marshal(response)
	if err != nil || c.responses[k] != nil {
		return
	}
	if c.responses == nil {
		c.responses = map[key][]byte{}
	}
	c.responses[k], c.order = encoded, append(c.order, k)
	for c.bytes += len(encoded); c.bytes > bytesMax; c.order = c.order[1:] {
		c.bytes -= len(c.responses[c.order[0]])
		delete(c.responses, c.order[0])
	}
}

// Complete restores what the result of a repeated command omits, if the cache has it.
func (c *Cache) Complete(cmd *command.Command, res *mvcc.Result) {
	if !res.Duplicate || !res.Omitted {
		return
	}
	if encoded, ok := c.responses[keyOf(cmd, res)]; ok {
		if whole := res.Response.ProtoReflect().New().Interface(); proto.Unmarshal(encoded, whole) == nil {
			res.Response, res.Omitted = whole, false
		}
	}
}
