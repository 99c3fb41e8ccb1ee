package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestAdd(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), kvorumtest.Start(t).Client()
	for name, key := range map[string]string{"by subject": "/n", "by transaction": strings.Repeat("k", api.MaxKeyBytes)} {
		must.Equal(t, must.In(t).Get(c.Add(ctx, key, 2, client.MsgID(name))), 2)
		must.Equal(t, must.In(t).Get(c.Add(ctx, key, -2, client.WithBound(0))), 0)
		must.Equal(t, must.In(t).Get(c.Add(ctx, key, 2, client.MsgID(name))), 2)
		if _, err := c.Add(ctx, key, -1, client.WithBound(0)); !errors.Is(err, client.ErrCompareFailed) {
			t.Errorf("%s, below the bound: %v", name, err)
		}
		if _, err := c.Put(ctx, key, []byte("5"), client.WithBound(0)); !errors.Is(err, client.ErrBadRequest) {
			t.Errorf("%s, a put with a bound: %v", name, err)
		}
		must.Equal(t, string(must.In(t).Get(c.Get(ctx, key)).Value), "0")
	}
	res := must.In(t).Get(c.Txn().Then(client.Add("/a", -3), client.Add("/b", 3, client.WithBound(3))).Commit(ctx))
	must.Equal(t, res.Results[0].Put.Sum, -3)
	must.Equal(t, res.Results[1].Put.Sum, 3)
}

// ErrTimeout would ask for another attempt, which adds again once the store has forgotten the id.
func TestRepeatedAddAfterAPurge(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), kvorumtest.Start(t).Client()
	must.In(t).Get(c.Add(ctx, "/n", 2, client.MsgID("a")))
	must.OK(t, c.Call(ctx, api.SubjectRetentionPurge, &kvpb.PurgeRequest{Key: []byte("/n")}, new(kvpb.PurgeResponse)))
	_, err := c.Add(ctx, "/n", 2, client.MsgID("a"))
	if !errors.Is(err, client.ErrSumOmitted) || errors.Is(err, client.ErrTimeout) {
		t.Errorf("the repeat: %v", err)
	}
	must.Equal(t, string(must.In(t).Get(c.Get(ctx, "/n")).Value), "2")
}
