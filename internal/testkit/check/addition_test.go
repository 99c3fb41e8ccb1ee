package check

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// soldOut is a right history: a stock of 2 is filled, two clients take one each, of whom one gets no answer, and a third is refused.
func soldOut() History {
	take := func() *kvpb.PutRequest {
		return &kvpb.PutRequest{Key: []byte("n"), Add: new(int64(-1)), Bound: new(int64)}
	}
	return History{
		Ops: []Op{
			{Client: 1, Call: 10, Return: 20, Request: &kvpb.PutRequest{Key: []byte("n"), Add: new(int64(2))}, Response: &kvpb.PutResponse{Revision: 2, Kv: kv("n", "2", 2, 2, 1)}},
			{Client: 1, Call: 30, Return: 40, MsgID: "a", Request: take(), Response: &kvpb.PutResponse{Revision: 3, Kv: kv("n", "1", 2, 3, 2)}},
			{Client: 2, Call: 50, Return: Unknown, MsgID: "b", Request: take()},
			{Client: 3, Call: 70, Return: 80, MsgID: "c", Request: take(), Err: &api.Error{Kind: api.KindCompareFailed, Revision: 4, ModRevision: 4}},
		},
		Events: []*kvpb.Event{{Kv: kv("n", "2", 2, 2, 1), Last: true}, {Kv: kv("n", "1", 2, 3, 2), Last: true}, {Kv: kv("n", "0", 2, 4, 3), Last: true}},
	}
}

func TestAdditions(t *testing.T) {
	if err := Linearizable(soldOut()); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		spoil func(h *History)
		want  string
	}{
		"a wrong sum":      {func(h *History) { h.Ops[1].Response.(*kvpb.PutResponse).Kv.Value = []byte("0") }, "wrong answer"},
		"no sum":           {func(h *History) { h.Ops[1].Response.(*kvpb.PutResponse).Kv = nil }, "wrong answer"},
		"added twice":      {func(h *History) { h.Ops[2].MsgID = "a" }, "nobody made revision 4"},
		"an early refusal": {func(h *History) { h.Ops[3].Err = &api.Error{Kind: api.KindCompareFailed, Revision: 3} }, "no reason"},
		"another error":    {func(h *History) { h.Ops[3].Err = &api.Error{Kind: api.KindBadRequest, Revision: 4} }, "no reason"},
		"a crossed bound":  {func(h *History) { *h.Ops[1].Request.(*kvpb.PutRequest).Bound = 2 }, "had to be refused"},
	} {
		h := soldOut()
		c.spoil(&h)
		if err := Linearizable(h); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
