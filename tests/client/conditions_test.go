package client

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestComparisonsOnAStore(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t).Client(), deadline(t)
	m, n := []byte("m"), []byte("n")
	for _, key := range []string{"/k/twice", "/k/twice", "/k/once"} {
		must.In(t).Get(c.Put(ctx, key, m))
	}
	version, every, value := client.Version("/k/twice"), client.Version("/k/").Every(), client.Value("/k/once")
	for what, pair := range map[string]struct{ holds, fails client.Compare }{
		"greater number":  {version.Greater(1), version.Greater(2)},
		"smaller number":  {version.Less(3), version.Less(2)},
		"every number":    {every.Greater(0), every.Greater(1)},
		"equal value":     {value.Equal(m), value.Equal(n)},
		"different value": {value.NotEqual(n), value.NotEqual(m)},
		"smaller value":   {value.Less(n), value.Less(m)},
		"missing key":     {client.Version("/none").Equal(0), client.Value("/none").NotEqual(m)},
	} {
		holds, fails := must.In(t).Get(c.Txn().If(pair.holds).Commit(ctx)), must.In(t).Get(c.Txn().If(pair.fails).Commit(ctx))
		if !holds.Succeeded || fails.Succeeded {
			t.Errorf("%s: the results are %t and %t, want true and false", what, holds.Succeeded, fails.Succeeded)
		}
	}
}

// The client sends such a delete as a transaction.
func TestConditionalDeleteWithThePreviousValue(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t).Client(), deadline(t)
	stale, current := must.In(t).Get(c.Put(ctx, "/k", nil)).Revision, must.In(t).Get(c.Put(ctx, "/k", []byte("v"))).Revision
	_, err := c.Delete(ctx, "/k", client.WithPrev(), client.IfRevision(stale))
	if e, ok := errors.AsType[*api.Error](err); !ok || e.Kind != api.KindCompareFailed || e.ModRevision != current {
		t.Fatalf("with a stale revision, the error is %#v", err)
	}
	deleted := must.In(t).Get(c.Delete(ctx, "/k", client.WithPrev(), client.IfRevision(current)))
	if deleted.Revision != current+1 || len(deleted.Prev) != 1 || string(deleted.Prev[0].Value) != "v" {
		t.Errorf("the result is %+v", deleted)
	}
}

func TestTryCampaign(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t).Client(), deadline(t)
	for _, candidate := range []string{"first", "second"} {
		e := client.NewElection(must.In(t).Get(c.NewSession(ctx, client.SessionTTL(patience))), "/leader")
		_, won, err := e.TryCampaign(ctx, []byte(candidate))
		must.OK(t, err)
		if leader := must.In(t).Get(e.Leader(ctx)); won != (candidate == "first") || string(leader.Value) != "first" {
			t.Errorf("the %s candidate has won: %t, and the leader is %+v", candidate, won, leader)
		}
	}
}
