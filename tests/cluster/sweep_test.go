package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// Versions expire without further writes, in several steps, and also under a new leader.
func TestRetainedVersionsExpire(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx, cl := bounded(t), c.Client()
	retained := func(ctx context.Context) int64 {
		rules, err := cl.RetentionRules(ctx)
		if err != nil || len(rules) != 1 {
			return -1
		}
		return rules[0].Retained
	}
	must.OK(t, cl.Retain(ctx, "/app/", 100, 0))
	const keys, rounds = 100, 51
	puts := &kvpb.TxnRequest{}
	for i := range keys {
		put := &kvpb.PutRequest{Key: fmt.Appendf(nil, "/app/%d", i), Value: []byte("v")}
		puts.Success = append(puts.Success, &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: put}})
	}
	for range rounds {
		must.OK(t, must.Err(cl.Exchange(ctx, api.SubjectTxn, puts, &kvpb.TxnResponse{})))
	}
	if got := retained(ctx); got != keys*(rounds-1) {
		t.Fatalf("%d versions are retained", got)
	}
	must.OK(t, cl.Retain(ctx, "/app/", 100, 3*time.Second))
	leader := c.Nodes[c.Leader()]
	leader.Kill()
	c.Until("the versions to expire", func(ctx context.Context) bool { return retained(ctx) == 0 })
	leader.Start()
	sameDigests(t, c)
}
