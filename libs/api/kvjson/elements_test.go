package kvjson_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A request's lists are read only up to their limit. Those of an answer have none.
func TestTooManyElements(t *testing.T) {
	list := func(n int, element string) string { return "[" + strings.Repeat(element+",", n-1) + element + "]" }
	ids := `{"ids":` + list(2*api.MaxListElements, `"0000000000000001"`) + `}`
	ask := &kvpb.LeaseKeepAliveRequest{}
	if err := kvjson.Unmarshal([]byte(ids), ask); api.KindOf(err) != api.KindTooLarge || len(ask.Ids) != api.MaxListElements {
		t.Errorf("%v after %d elements", err, len(ask.Ids))
	}
	nested := `{"then":` + list(600, `{"txn":{"then":`+list(600, `{"txn":{}}`)+`}}`) + `}`
	if err := kvjson.Unmarshal([]byte(nested), &kvpb.TxnRequest{}); api.KindOf(err) != api.KindTooManyOps {
		t.Errorf("many short lists: %v", err)
	}
	answer := &kvpb.LeaseInfoResponse{Id: 1, Keys: make([][]byte, api.MaxListElements+1)}
	text, err := kvjson.Marshal(answer)
	if err == nil {
		err = kvjson.Unmarshal(text, proto.CloneOf(answer))
	}
	if err != nil {
		t.Errorf("an answer: %v", err)
	}
}
