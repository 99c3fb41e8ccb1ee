package etcd

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestGatewayFollowsMaxTxnOps(t *testing.T) {
	t.Parallel()
	const limit = 500
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: *inside, OwnUsers: true, NodeFlags: []string{"--max-txn-ops", fmt.Sprint(limit)}})
	cl, err := clientv3.New(clientv3.Config{Endpoints: c.Etcd, Logger: zap.NewNop()})
	must.OK(t, err)
	defer cl.Close()
	var puts, gets []clientv3.Op
	for i := range limit + 1 {
		puts, gets = append(puts, clientv3.OpPut(fmt.Sprint("k", i), "")), append(gets, clientv3.OpGet(fmt.Sprint("k", i)))
	}
	for _, ops := range [][]clientv3.Op{puts, gets} {
		c.Until("a transaction at the limit", func(ctx context.Context) bool { // the gateway may still be starting
			r, err := cl.Txn(ctx).Then(ops[:limit]...).Commit()
			if errors.Is(err, rpctypes.ErrTooManyOps) {
				t.Fatal(err)
			}
			return err == nil && len(r.Responses) == limit
		})
		if _, err := cl.Txn(t.Context()).Then(ops...).Commit(); !errors.Is(err, rpctypes.ErrTooManyOps) {
			t.Errorf("past the limit: %v", err)
		}
	}
}
