//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"

	"github.com/nats-io/nats.go/jetstream"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/pipeline"
)

const (
	// pipelineBucket has the keys of the clients that pipeline their writes.
	pipelineBucket = "pipelined"
	pipelineKeys   = "/" + pipelineBucket + "/"
	// A client sends pipelineBurst writes at once, and then pauses for up to that many times the load's pace.
	pipelineBurst = 24
)

// startPipelines starts clients that pipeline writes of mixed sizes, and check their order: one for
// each API, and for the KeyValue API one more, so that at least one is at a follower.
func startPipelines(l *load, seed uint64) error {
	for i, name := range []string{"keyvalue0", "keyvalue1", "native", "etcd"} {
		client := pipeline.Client{Ordered: name != "etcd", Rand: rand.New(rand.NewPCG(seed, uint64(l.phase*1000+700+i)))}
		var disconnect func()
		if name == "etcd" {
			etcd := l.c.newEtcdCaller(0)
			client.Send, disconnect = etcdSender(etcd.clients[0], pipelineKeys+name+"/"), etcd.close
		} else {
			b, err := connectPipeline(l, i)
			if err != nil {
				return err
			}
			nc := b.js.Conn()
			client.Send, disconnect = pipeline.Native(nc, pipelineBucket+"."+name+"."), nc.Close
			if name != "native" {
				prefix := strings.TrimSuffix(b.prefix, bucketName+".")
				client.Send = pipeline.KeyValue(nc, prefix+pipelineBucket+"."+name+".")
			}
		}
		l.writing.Go(func() {
			defer disconnect()
			runPipeline(l, name, &client)
		})
	}
	return nil
}

// connectPipeline connects to one node or hub, and creates the bucket unless it exists.
func connectPipeline(l *load, i int) (*bucketConn, error) {
	b, err := l.keyValue.connect(l.urls(2*i), false)
	if err != nil {
		return nil, err
	}
	err = l.c.until(l.ctx, "the bucket of pipelined writes", func() error {
		_, err := b.js.CreateKeyValue(l.ctx, jetstream.KeyValueConfig{Bucket: pipelineBucket})
		return err
	})
	if err != nil {
		b.js.Conn().Close()
		return nil, fmt.Errorf("pipelined writes: %w", err)
	}
	return b, nil
}

func runPipeline(l *load, name string, client *pipeline.Client) {
	for first := true; first || l.wait(rand.N(pipelineBurst*l.pace)); first = false {
		ctx, cancel := context.WithTimeout(context.Background(), requestPatience)
		err := client.Burst(ctx, pipelineBurst)
		cancel()
		if err != nil {
			l.c.fail("pipelined writes of the client %s changed their order: %v", name, err)
			return
		}
	}
	say("  the client %s had %d pipelined writes acknowledged in order", name, client.Acknowledged)
}

// etcdSender makes all calls at the same time, which is how gRPC pipelines. They have no order, as in etcd.
func etcdSender(kv clientv3.KV, prefix string) pipeline.Sender {
	return func(ctx context.Context, writes []pipeline.Write) {
		var calls sync.WaitGroup
		for i, w := range writes {
			calls.Go(func() {
				op := clientv3.OpPut(prefix+w.Key, string(w.Value))
				if w.Value == nil {
					op = clientv3.OpDelete(prefix + w.Key)
				}
				resp, err := kv.Do(ctx, op)
				switch {
				case err != nil:
				case w.Value == nil:
					writes[i].Revision = resp.Del().Header.Revision
				default:
					writes[i].Revision = resp.Put().Header.Revision
				}
			})
		}
		calls.Wait()
	}
}
