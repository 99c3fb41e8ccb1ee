package natskv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/pipeline"
)

const concurrentClients = 8

// together runs an operation on several connections at once, and returns the sorted results.
func (s *side) together(do func(client int, js jetstream.JetStream) string) string {
	results := make([]string, concurrentClients)
	begin := make(chan struct{})
	var clients sync.WaitGroup
	for i := range results {
		nc := connect(s.t, s.js.Conn().ConnectedUrl())
		js := must.In(s.t).Get(jetstream.New(nc, jetstream.WithDefaultTimeout(patience)))
		clients.Go(func() {
			defer nc.Close()
			<-begin
			results[i] = do(i, js)
		})
	}
	close(begin)
	clients.Wait()
	slices.Sort(results)
	return strings.Join(results, "; ")
}

// concurrently has several clients send requests at once whose results do not depend on their order.
func (d *differential) concurrently() {
	config := jetstream.KeyValueConfig{Bucket: d.bucket.Bucket, History: 2}
	stream := "KV_" + config.Bucket
	each := func(what string, do func(s *side, client int, js jetstream.JetStream) error) {
		d.both(what, func(s *side) string {
			return s.together(func(client int, js jetstream.JetStream) string {
				err := do(s, client, js)
				if errors.Is(err, jetstream.ErrKeyExists) {
					return "exists"
				}
				return s.failure(err)
			})
		})
	}
	each("create the bucket", func(s *side, _ int, js jetstream.JetStream) error { return must.Err(js.CreateKeyValue(s.ctx, config)) })
	config.History = 3
	each("update it", func(s *side, _ int, js jetstream.JetStream) error {
		return must.Err(js.CreateOrUpdateKeyValue(s.ctx, config))
	})
	for _, consumer := range []jetstream.ConsumerConfig{{Durable: "durable"}, {Name: "named"}} {
		each(fmt.Sprintf("create the consumer %+v", consumer), func(s *side, _ int, js jetstream.JetStream) error {
			return must.Err(js.CreateOrUpdateConsumer(s.ctx, stream, s.pullConfig(consumer)))
		})
	}
	each("create one key", func(s *side, _ int, js jetstream.JetStream) error {
		return must.Err(must.In(d.t).Get(js.KeyValue(s.ctx, config.Bucket)).Create(s.ctx, "counter", []byte("0")))
	})
	each("count", func(s *side, _ int, js jetstream.JetStream) error {
		return increment(s.ctx, must.In(d.t).Get(js.KeyValue(s.ctx, config.Bucket)), 10)
	})
	each("pipeline writes", func(s *side, client int, js jetstream.JetStream) error {
		send := pipeline.KeyValue(js.Conn(), fmt.Sprintf("$KV.%s.client%d.", config.Bucket, client))
		return (&pipeline.Client{Send: send, Ordered: true, Rand: rand.New(rand.NewPCG(1, uint64(client)))}).Burst(s.ctx, 50)
	})
	contents := func(s *side) string {
		kv := must.In(d.t).Get(s.js.KeyValue(s.ctx, config.Bucket))
		keys, _ := kv.Keys(s.ctx) // fails if there are none
		got := ""
		for _, key := range keys {
			value := must.In(d.t).Get(kv.Get(s.ctx, key)).Value()
			got += fmt.Sprintf("%s=%.2q (%d bytes) ", key, value, len(value))
		}
		return got
	}
	d.both("read all", contents)
	each("purge", func(s *side, _ int, js jetstream.JetStream) error {
		return must.In(d.t).Get(js.Stream(s.ctx, stream)).Purge(s.ctx)
	})
	d.both("read all again", contents)
}

// increment adds to the key "counter" by compare-and-swap.
func increment(ctx context.Context, kv jetstream.KeyValue, times int) error {
	for times > 0 {
		e, err := kv.Get(ctx, "counter")
		if err != nil {
			return err
		}
		count, err := strconv.Atoi(string(e.Value()))
		if err != nil {
			return err
		}
		_, err = kv.Update(ctx, "counter", []byte(strconv.Itoa(count+1)), e.Revision())
		if err == nil {
			times--
		} else if !errors.Is(err, jetstream.ErrKeyExists) {
			return err
		}
	}
	return nil
}
