package keycmd

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestVersionsFromYieldsTheHistory(t *testing.T) {
	ctx, c, span := t.Context(), kvorumtest.Start(t).Client(), client.Prefix("/p/")
	for i := range 5 {
		txn := c.Txn().Then(client.Put("/other", nil))
		for k := range i {
			txn.Then(client.Put(fmt.Sprint("/p/", k), nil))
		}
		must.In(t).Get(txn.Commit(ctx))
	}
	must.In(t).Get(c.DeleteRange(ctx, span))
	var history []api.Position
	for e, err := range c.History(ctx, span, 0) {
		must.OK(t, err)
		history = append(history, e.Position)
	}
	must.Equal(t, len(history), 14)

	for _, pageLimit := range []int64{0, 1, 3} {
		for i, from := range history {
			var got []api.Position
			for e, err := range versionsFrom(ctx, c, span, from, pageLimit) {
				must.OK(t, err)
				got = append(got, e.Position)
			}
			if !slices.Equal(got, history[i:]) {
				t.Errorf("from %v in pages of %d: got %v, want %v", from, pageLimit, got, history[i:])
			}
		}
	}

	must.In(t).Get(c.Compact(ctx, history[3].Revision, false))
	var failure error
	for _, failure = range versionsFrom(ctx, c, span, history[0], 0) {
		break
	}
	must.Equal(t, api.KindOf(failure), api.KindCompacted)
}
