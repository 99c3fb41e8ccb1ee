package raftnode

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const valueBytes = resultCacheBytesMax / 4

func remember(c *resultCache, cmd *command.Command) {
	res := mvcc.Result{Revision: 2, Response: &kvpb.PutResponse{PrevKv: &kvpb.KeyValue{Value: make([]byte, valueBytes)}}}
	c.Remember([]mvcc.Entry{{Commands: []*command.Command{cmd}}}, [][]mvcc.Result{{res}})
}

func completes(c *resultCache, cmd *command.Command, revision int64) bool {
	res := mvcc.Result{Revision: revision, Response: &kvpb.PutResponse{}, Duplicate: true, Omitted: true}
	c.Complete(cmd, &res)
	return !res.Omitted && len(res.Response.(*kvpb.PutResponse).GetPrevKv().GetValue()) == valueBytes
}

func TestOnlyTheSameRequestIsCompleted(t *testing.T) {
	c, first := new(resultCache), &command.Command{Principal: "app", MsgId: "1"}
	remember(c, first)
	if !completes(c, first, 2) || completes(c, first, 3) {
		t.Error("want the results for revision 2 only")
	}
	for _, other := range []*command.Command{{Principal: "other", MsgId: "1"}, {Principal: "app", MsgId: "2"}, {Principal: "app", MsgId: "1", RequestHash: []byte{1}}} {
		if completes(c, other, 2) {
			t.Errorf("%v got the results", other)
		}
	}
}

func TestOldestAreEvicted(t *testing.T) {
	c := new(resultCache)
	for i := range 20 {
		remember(c, &command.Command{MsgId: fmt.Sprint(i / 2)})
	}
	for i := range 10 {
		if got := completes(c, &command.Command{MsgId: fmt.Sprint(i)}, 2); got != (i >= 7) {
			t.Errorf("result %d is cached: %v", i, got)
		}
	}
}

func TestPurgeDropsOnlyResultsOfItsKeys(t *testing.T) {
	parse := func(text string) *command.Command {
		cmd := new(command.Command)
		must.OK(t, prototext.Unmarshal([]byte(text+` msg_id: "1"`), cmd))
		return cmd
	}
	for _, write := range []string{
		`put { key: "k" prev_kv: true }`,
		`delete_range { key: "j" range_end: "l" prev_kv: true }`,
		`txn { failure { txn { success { range { key: "j" range_end: "\0" } } } } }`,
	} {
		for purge, kept := range map[string]bool{`key: "k"`: false, `key: "a" range_end: "\0"`: false, `key: "a" range_end: "j"`: true} {
			c := new(resultCache)
			remember(c, parse(write))
			remember(c, parse("purge {"+purge+"}"))
			if completes(c, parse(write), 2) != kept {
				t.Errorf("%s, then a purge of %s: want kept = %v", write, purge, kept)
			}
		}
	}
}

func TestPurgesOfBucketsDropResults(t *testing.T) {
	put := &command.Command{MsgId: "1", Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("/b/k"), PrevKv: true}}}
	for purge, drops := range map[*command.Command]bool{
		{Op: &command.Command_BucketWrite{BucketWrite: &kvpb.BucketWriteRequest{Key: []byte("/b/k"), Operation: kvpb.BucketWriteRequest_PURGE}}}:  true,
		{Op: &command.Command_BucketWrite{BucketWrite: &kvpb.BucketWriteRequest{Key: []byte("/b/k"), Operation: kvpb.BucketWriteRequest_DELETE}}}: false,
		{Op: &command.Command_BucketPurge{BucketPurge: &kvpb.BucketPurgeRequest{Bucket: "b"}}}:                                                    true,
		{Op: &command.Command_BucketPurge{BucketPurge: &kvpb.BucketPurgeRequest{Bucket: "b", Filter: []byte("/b/other")}}}:                        false,
		{Op: &command.Command_BucketDelete{BucketDelete: &kvpb.BucketDeleteRequest{Bucket: "b"}}}:                                                 true,
	} {
		c := new(resultCache)
		remember(c, put)
		remember(c, purge)
		if completes(c, put, 2) == drops {
			t.Errorf("%v drops the result: %v", purge, !drops)
		}
	}
}
