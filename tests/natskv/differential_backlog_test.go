package natskv

import (
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/must"
)

// backlog changes a bucket while its pull consumer is caught up and has no pull.
func (d *differential) backlog() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket, History: 2})
	consumers := map[*side]jetstream.Consumer{}
	d.fill("first")
	d.both("catch up", func(s *side) string {
		consumers[s] = must.Get(s.stream.CreateConsumer(s.ctx, s.pullConfig(jetstream.ConsumerConfig{Durable: "worker"})))
		m := s.pull(consumers[s])
		must.OK(d.t, m.DoubleAck(s.ctx))
		return s.delivered(m)
	})
	d.fill("secret", "trimmed", "trimmed", "overwritten", "overwritten", "overwritten")
	d.both("purge a key, and the history of another", func(s *side) string {
		got := s.wrote("secret", 0, s.kv.Purge(s.ctx, "secret"))
		return got + s.failure(s.stream.Purge(s.ctx, jetstream.WithPurgeSubject("$KV."+s.name+".trimmed"), jetstream.WithPurgeKeep(1)))
	})
	d.both("count the backlog", func(s *side) string { return fmt.Sprint(must.Get(consumers[s].Info(s.ctx)).NumPending) })
	d.both("pull with no_wait and expires", func(s *side) (got string) {
		nc := s.js.Conn()
		replies := must.Get(nc.SubscribeSync(nc.NewInbox()))
		pull := fmt.Appendf(nil, `{"batch":100,"no_wait":true,"expires":%d}`, time.Hour)
		must.OK(d.t, nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.KV_"+s.name+".worker", replies.Subject, pull))
		for {
			m := must.Get(replies.NextMsg(patience))
			if status := m.Header.Get("Status"); status != "" {
				return got + "\n" + status
			}
			meta := must.Get(m.Metadata())
			got += fmt.Sprintf("\n%s %s=%q, %d pending", s.number(meta.Sequence.Stream), m.Subject, m.Data, meta.NumPending)
		}
	})
}

// overwrittenUnacknowledged replaces an entry that occupies max_ack_pending.
func (d *differential) overwrittenUnacknowledged() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket})
	consumers := map[*side]jetstream.Consumer{}
	d.fill("a", "b")
	d.both("hold both", func(s *side) string {
		consumers[s] = must.Get(s.stream.CreateConsumer(s.ctx, s.pullConfig(jetstream.ConsumerConfig{MaxAckPending: 2})))
		return s.delivered(s.pull(consumers[s])) + s.delivered(s.pull(consumers[s]))
	})
	for _, key := range []string{"b", "a", "a"} {
		d.fill(key)
		d.both("get the new "+key, func(s *side) string { return s.delivered(s.pull(consumers[s])) + s.acknowledged(consumers[s]) })
	}
}
