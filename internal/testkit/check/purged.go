package check

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// purgedAfter reports whether a response has a key that was purged after a revision. The purge removes
// the results from the reply that the store remembers, so a repeated request may lack them.
func (t *timeline) purgedAfter(resp proto.Message, revision int64) bool {
	keys := map[string]bool{}
	for _, kv := range returnedKeys(resp) {
		keys[string(kv.GetKey())] = true
	}
	for _, events := range t.revisions[revision-t.start:] {
		if slices.ContainsFunc(events, func(e *kvpb.Event) bool { return e.Purged && keys[string(e.Kv.Key)] }) {
			return true
		}
	}
	return false
}

// returnedKeys returns the keys whose values a response has. An element is nil for a missing previous value.
func returnedKeys(resp proto.Message) (kvs []*kvpb.KeyValue) {
	switch resp := resp.(type) {
	case *kvpb.RangeResponse:
		return resp.GetKvs()
	case *kvpb.PutResponse:
		return []*kvpb.KeyValue{resp.GetPrevKv()}
	case *kvpb.DeleteRangeResponse:
		return resp.GetPrevKvs()
	case *kvpb.TxnResponse:
		for _, op := range resp.GetResponses() {
			kvs = slices.Concat(kvs, returnedKeys(op.GetRange()), returnedKeys(op.GetPut()), returnedKeys(op.GetDeleteRange()), returnedKeys(op.GetTxn()))
		}
	}
	return kvs
}
