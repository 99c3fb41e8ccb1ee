package etcd

import (
	"context"
	"fmt"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// The author of a write through a gateway is etcd's user, not the gateway.
func TestAuthorIsTheGatewaysUser(t *testing.T) {
	for _, inside := range []bool{false, true} {
		t.Run(fmt.Sprint("inside=", inside), func(t *testing.T) {
			key := must.TempFile(t, "key", []byte(api.SecretToken("gateway", "a-secret-of-this-test-alone"))) // the harness's
			c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: inside, OwnUsers: true, GatewayFlags: []string{"--secret-file", key}})
			ctx := waittest.Context(t)
			root := c.EnableUsers(harness.User("zoë", "secret", "root")...)
			c.Until("writes through the gateway", func(ctx context.Context) bool {
				ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
				defer cancel()
				etcd, err := clientv3.New(clientv3.Config{Context: ctx, Endpoints: c.Etcd, Username: "zoë", Password: "secret", Logger: zap.NewNop()})
				if err != nil {
					t.Log("login:", err)
					return false
				}
				defer etcd.Close()
				if _, err = etcd.Put(ctx, "/put", "v"); err == nil {
					_, err = etcd.Txn(ctx).Then(clientv3.OpPut("/txn", "v")).Commit()
				}
				if err != nil {
					t.Log("write:", err)
				}
				return err == nil
			})
			for _, key := range []string{"/put", "/txn"} {
				if kv, err := root.Get(ctx, key); err != nil || kv.Author != "zoë" || kv.Time.IsZero() {
					t.Errorf("%s is %+v, %v", key, kv, err)
				}
			}
		})
	}
}
