package auth

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Operations inside transactions are all known: one that is not needs the role root.
func TestNeedsOfEveryOperationInTransactions(t *testing.T) {
	kinds := (&kvpb.RequestOp{}).ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
	for i := range kinds.Len() {
		op := &kvpb.RequestOp{}
		op.ProtoReflect().Mutable(kinds.Get(i))
		for _, n := range ofTxn(nil, &kvpb.TxnRequest{Success: []*kvpb.RequestOp{op}}) {
			if n.Root {
				t.Errorf("what does %s need?", kinds.Get(i).Name())
			}
		}
	}
}

// The state machine changes the needs that it gets, while the node's request handlers read theirs.
func TestCallersDoNotShareNeeds(t *testing.T) {
	OfCommand(&command.Command{})[0].NamesFirstKey = true
	if got := OfCommand(&command.Command{}); !reflect.DeepEqual(got, []Need{{Root: true}}) {
		t.Errorf("the next caller gets %+v", got)
	}
}

func TestUnknownOperationInTransactionNeedsRoot(t *testing.T) {
	if got := Needs(&kvpb.TxnRequest{Failure: []*kvpb.RequestOp{{}}}, false); len(got) != 1 || !got[0].Root {
		t.Errorf("it needs %+v", got)
	}
}

func TestNeedsOfFanoutRequests(t *testing.T) {
	a, b, all := []byte("a"), []byte("b"), []byte{0}
	for ask, want := range map[proto.Message]Need{
		&kvpb.HistoryRequest{Key: a, RangeEnd: b}: {Key: a, End: b},
		&kvpb.HistoryRequest{}:                    {Key: all, End: all},
		&kvpb.SyncRequest{Key: a, RangeEnd: b}:    {Key: a, End: b},
		&kvpb.SyncRequest{}:                       {Key: all, End: all},
	} {
		if got := Needs(ask, false); !reflect.DeepEqual(got, []Need{want}) {
			t.Errorf("%T{%v} needs %+v, want %+v", ask, ask, got, want)
		}
	}
}
