package resultcache

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

const valueBytes = bytesMax / 4

func remember(c *Cache, cmd *command.Command) {
	res := mvcc.Result{Revision: 2, Response: &kvpb.PutResponse{PrevKv: &kvpb.KeyValue{Value: make([]byte, valueBytes)}}}
	c.Remember([]mvcc.Entry{{Commands: []*command.Command{cmd}}}, [][]mvcc.Result{{res}})
}

func completes(c *Cache, cmd *command.Command, revision int64) bool {
	res := mvcc.Result{Revision: revision, Response: &kvpb.PutResponse{}, Duplicate: true, Omitted: true}
	c.Complete(cmd, &res)
	return !res.Omitted && len(res.Response.(*kvpb.PutResponse).GetPrevKv().GetValue()) == valueBytes
}

func TestOnlyTheSameRequestIsCompleted(t *testing.T) {
	c, first := new(Cache), &command.Command{Principal: "app", MsgId: "1"}
	if remember(c, first); !completes(c, first, 2) || completes(c, first, 3) {
		t.Error("want the results for revision 2 only")
	}
	for _, other := range []*command.Command{{Principal: "other", MsgId: "1"}, {Principal: "app", MsgId: "2"}, {Principal: "app", MsgId: "1", RequestHash: []byte{1}}} {
		if completes(c, other, 2) {
			t.Errorf("%v got the results", other)
		}
	}
}

func TestOldestAreEvicted(t *testing.T) {
	c := new(Cache)
	for i := range 20 {
		remember(c, &command.Command{MsgId: fmt.Sprint(i / 2)})
	}
	for i := range 10 {
		if got := completes(c, &command.Command{MsgId: fmt.Sprint(i)}, 2); got != (i >= 7) {
			t.Errorf("result %d is cached: %v", i, got)
		}
	}
}
