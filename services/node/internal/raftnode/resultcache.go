package raftnode

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/requesthash"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// The result cache keeps the latest write results that are too large to be stored with their message ids in the state. A
// client that retries a slow write stops waiting for the reply to its first attempt. Without the cache, that client would never
// get the write's full result.

const (
	resultCacheBytesMax = 16 << 20
	// cachedRangeBytes is the approximate memory of a keyspace.Range, without its keys.
	cachedRangeBytes = 64
)

// resultCache holds recent large results of writes. Remember must be called for every applied entry. A resultCache is not safe for
// concurrent use. The zero value is empty.
type resultCache struct {
	results map[resultKey]*cachedResult
	order   []*cachedResult // oldest first
	bytes   int
}

type cachedResult struct {
	key      resultKey
	response []byte           // encoded; nil after a purge
	reads    []keyspace.Range // the key ranges from which the response's values come
	bytes    int
}

// resultKey identifies a result. It includes the request hash and the revision, because a message id can be reused once it is
// forgotten.
type resultKey struct {
	principal, id, hash string
	revision            int64
}

func resultKeyOf(cmd *command.Command, res *mvcc.Result) resultKey {
	return resultKey{cmd.Principal, cmd.MsgId, string(cmd.RequestHash), res.Revision}
}

// Remember adds the large results of applied entries. For each purge, it drops the cached results that may contain a purged
// value.
func (c *resultCache) Remember(entries []mvcc.Entry, results [][]mvcc.Result) {
	for i := range entries {
		for n, cmd := range entries[i].Commands {
			switch res := &results[i][n]; {
			case res.Err != nil || res.Duplicate:
			case cmd.GetPurge() != nil:
				c.purge(keyspace.Of(cmd.GetPurge().Key, cmd.GetPurge().RangeEnd))
			case cmd.GetBucketWrite().GetOperation() == kvpb.BucketWriteRequest_PURGE:
				c.purge(keyspace.Of(cmd.GetBucketWrite().Key, nil))
			case cmd.GetBucketPurge() != nil:
				filter := bucket.NewFilter(cmd.GetBucketPurge().Bucket, cmd.GetBucketPurge().Filter)
				c.purge(keyspace.Of(filter.Key, filter.End))
			case cmd.GetBucketDelete() != nil:
				c.purge(keyspace.Of(bucket.Range(cmd.GetBucketDelete().Bucket)))
			case cmd.MsgId != "" && !res.Omitted && proto.Size(res.Response) > api.DedupResultBytes:
				c.add(cmd, res)
			}
		}
	}
}

func (c *resultCache) add(cmd *command.Command, res *mvcc.Result) {
	encoded, err := proto.Marshal(res.Response)
	r := &cachedResult{key: resultKeyOf(cmd, res), response: encoded, bytes: len(encoded)}
	if err != nil || c.results[r.key] != nil {
		return
	}
	for _, need := range auth.OfCommand(cmd) {
		if !need.Write {
			r.reads = append(r.reads, keyspace.Of(bytes.Clone(need.Key), bytes.Clone(need.End)))
			r.bytes += cachedRangeBytes + len(need.Key) + len(need.End)
		}
	}
	if c.results == nil {
		c.results = map[resultKey]*cachedResult{}
	}
	c.results[r.key], c.order = r, append(c.order, r)
	for c.bytes += r.bytes; c.bytes > resultCacheBytesMax; c.order[0], c.order = nil, c.order[1:] {
		c.bytes -= c.order[0].bytes
		delete(c.results, c.order[0].key)
	}
}

func (c *resultCache) purge(keys keyspace.Range) {
	for _, r := range c.order {
		if slices.ContainsFunc(r.reads, func(read keyspace.Range) bool { return !read.Intersect(keys).Empty() }) {
			r.response, r.reads = nil, nil
		}
	}
}

// Complete replaces the shortened result of a retried command with the full result, if the cache has it.
func (c *resultCache) Complete(cmd *command.Command, res *mvcc.Result) {
	if !res.Duplicate || !res.Omitted {
		return
	}
	k := resultKeyOf(cmd, res)
	if c.results[k] == nil {
		k.hash = string(requesthash.Other(cmd))
	}
	if r := c.results[k]; r != nil && r.response != nil {
		if whole := res.Response.ProtoReflect().New().Interface(); proto.Unmarshal(r.response, whole) == nil {
			res.Response, res.Omitted = whole, false
		}
	}
}
