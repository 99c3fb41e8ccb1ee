package natskv

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A client makes only the first step of a deletion or purge, as the console does and as after a timeout, and the leader
// changes. What the three APIs then acknowledge or find stays.
func TestRemovalIsTrueInAllAPIs(t *testing.T) {
	t.Parallel()
	const keys = 13_000
	c := start(t, harness.Options{Gateways: 1})
	ctx, native, nc := waittest.Context(t), c.Client(), connect(t, c.URLs[0])
	for name, first := range map[string]func() error{
		"deleted": func() error {
			return native.Call(ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: "deleted"}, new(kvpb.BucketPurgeResponse))
		},
		"purged": func() error {
			ask := &kvpb.BucketPurgeRequest{Bucket: "purged", Filter: []byte("/purged/*"), Background: true}
			return native.Call(ctx, api.SubjectBucketPurge, ask, new(kvpb.BucketPurgeResponse))
		},
	} {
		bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: name})
		key := func(i int) string { return fmt.Sprintf("/%s/%05d", name, i) }
		for i := 0; i < keys; i += 100 {
			var puts []client.Op
			for j := range 100 {
				puts = append(puts, client.Put(key(i+j), []byte("old"), client.WithBucketOwned()))
			}
			must.In(t).Get(native.Txn().Then(puts...).Commit(ctx))
		}
		next := c.Nodes[(c.Leader()+1)%3].Name
		must.OK(t, first())

		var clients sync.WaitGroup
		for _, call := range []func(context.Context) error{
			func(ctx context.Context) error { return native.MoveLeader(ctx, next) },
			func(ctx context.Context) error { return must.Err(native.Put(ctx, key(keys-1), []byte("new"))) },
			func(ctx context.Context) error {
				if _, err := native.Get(ctx, key(keys-2)); !errors.Is(err, client.ErrNotFound) {
					return err
				}
				return must.Err(native.Put(ctx, key(keys-2), []byte("new")))
			},
			func(ctx context.Context) error { return createThroughEtcd(ctx, c.Etcd[0], key(keys-3), "new") },
			func(ctx context.Context) error {
				kv, err := must.In(t).Get(jetstream.New(nc)).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: name})
				if err == nil {
					_, err = kv.Create(ctx, fmt.Sprintf("%05d", keys-4), []byte("new"))
				}
				if errors.Is(err, jetstream.ErrKeyExists) {
					return nil
				}
				return err
			},
		} {
			clients.Go(func() {
				for call(ctx) != nil && ctx.Err() == nil {
				}
			})
		}
		clients.Wait()
		left := must.In(t).Get(native.Range(ctx, client.Prefix("/"+name+"/"), client.CountOnly())).Count
		for i := range 4 {
			if kv, err := native.Get(ctx, key(keys-1-i)); err != nil || string(kv.Value) != "new" || left != 4 {
				t.Errorf("%s is %v, %v, and %d keys are left", key(keys-1-i), kv, err, left)
			}
		}
	}
}

// Each purge takes several steps, and they arrive at all nodes.
func TestConcurrentPurgesAllSucceed(t *testing.T) {
	t.Parallel()
	const keys = 9000
	c := start(t, harness.Options{})
	ctx, native := waittest.Context(t), c.Client()
	bucketOf(t, connect(t, c.URLs[0]), jetstream.KeyValueConfig{Bucket: "b"})
	for i := 0; i < keys; i += 100 {
		var puts []client.Op
		for j := i; j < i+100; j++ {
			puts = append(puts, client.Put(fmt.Sprintf("/b/%05d/%d", j, j%6), nil, client.WithBucketOwned()))
		}
		must.In(t).Get(native.Txn().Then(puts...).Commit(ctx))
	}
	var clients sync.WaitGroup
	for job := range 6 {
		stream := must.In(t).Get(must.In(t).Get(jetstream.New(connect(t, c.URLs[job%len(c.URLs)]))).Stream(ctx, "KV_b"))
		clients.Go(func() {
			if err := stream.Purge(ctx, jetstream.WithPurgeSubject(fmt.Sprint("$KV.b.*.", job))); err != nil {
				t.Errorf("purge %d: %v", job, err)
			}
		})
	}
	clients.Wait()
	must.Equal(t, must.In(t).Get(native.Range(ctx, client.Prefix("/b/"), client.CountOnly())).Count, 0)
}

// createThroughEtcd puts a key unless it exists.
func createThroughEtcd(ctx context.Context, address, key, value string) error {
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	body := fmt.Sprintf(`{"compare":[{"key":%[1]q,"target":"CREATE","create_revision":0}],"success":[{"request_put":{"key":%[1]q,"value":%[2]q}}]}`, encode(key), encode(value))
	resp, err := http.DefaultClient.Do(must.OrPanic(http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/v3/kv/txn", strings.NewReader(body))))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}
