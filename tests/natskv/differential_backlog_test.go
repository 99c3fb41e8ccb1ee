package natskv

import (
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// backlog changes a bucket while its pull consumer is caught up and has no pull.
func (d *differential) backlog() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket, History: 2})
	consumers := map[*side]jetstream.Consumer{}
	d.fill("first")
	d.both("catch up", func(s *side) string {
		consumers[s] = must.In(d.t).Get(s.stream.CreateConsumer(s.ctx, s.pullConfig(jetstream.ConsumerConfig{Durable: "worker"})))
		m := s.pull(consumers[s])
		must.OK(d.t, m.DoubleAck(s.ctx))
		return s.delivered(m)
	})
	d.fill("secret", "trimmed", "trimmed", "overwritten", "overwritten", "overwritten")
	d.both("purge a key, and the history of another", func(s *side) string {
		got := s.wrote("secret", 0, s.kv.Purge(s.ctx, "secret"))
		return got + s.failure(s.stream.Purge(s.ctx, jetstream.WithPurgeSubject("$KV."+s.name+".trimmed"), jetstream.WithPurgeKeep(1)))
	})
	d.both("count the backlog", func(s *side) string { return fmt.Sprint(must.In(d.t).Get(consumers[s].Info(s.ctx)).NumPending) })
	d.both("pull with no_wait and expires", func(s *side) (got string) {
		nc := s.js.Conn()
		replies := must.In(d.t).Get(nc.SubscribeSync(nc.NewInbox()))
		pull := fmt.Appendf(nil, `{"batch":100,"no_wait":true,"expires":%d}`, time.Hour)
		must.OK(d.t, nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.KV_"+s.name+".worker", replies.Subject, pull))
		for {
			m := must.In(d.t).Get(replies.NextMsg(patience))
			if status := m.Header.Get("Status"); status != "" {
				return got + "\n" + status
			}
			meta := must.In(d.t).Get(m.Metadata())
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
		consumers[s] = must.In(d.t).Get(s.stream.CreateConsumer(s.ctx, s.pullConfig(jetstream.ConsumerConfig{MaxAckPending: 2})))
		return s.delivered(s.pull(consumers[s])) + s.delivered(s.pull(consumers[s]))
	})
	for _, key := range []string{"b", "a", "a"} {
		d.fill(key)
		d.both("get the new "+key, func(s *side) string { return s.delivered(s.pull(consumers[s])) + s.acknowledged(consumers[s]) })
	}
}

// purgedBacklog purges a key while pull consumers are in the middle of their backlog.
func (d *differential) purgedBacklog() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket, History: 5})
	d.fill("a", "secret", "c", "d")
	consumers := map[*side][]jetstream.Consumer{}
	d.both("pull the first entry", func(s *side) (got string) {
		for _, config := range []jetstream.ConsumerConfig{
			{},
			{AckPolicy: jetstream.AckNonePolicy},
			{DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, FilterSubject: "$KV." + s.name + ".>"},
		} {
			c := must.In(d.t).Get(s.stream.CreateConsumer(s.ctx, s.pullConfig(config)))
			consumers[s] = append(consumers[s], c)
			got += s.delivered(s.pull(c))
		}
		return got
	})
	d.both("purge", func(s *side) string { return s.wrote("secret", 0, s.kv.Purge(s.ctx, "secret")) })
	d.fill("a", "a")
	d.both("pull the other five", func(s *side) (got string) {
		for _, c := range consumers[s] {
			for left := 5; left > 0 && s.ctx.Err() == nil; {
				entry := s.pullWithoutWaiting(c)
				if entry != "" { // JetStream can end a pull at the purged entry
					got += entry
					left--
				}
			}
		}
		return got
	})
}

// removedWithoutWaiting replaces an entry that occupies max_ack_pending, directly before a pull with no_wait.
func (d *differential) removedWithoutWaiting() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket})
	d.fill("a")
	consumers := map[*side]jetstream.Consumer{}
	d.both("hold the entry", func(s *side) string {
		consumers[s] = must.In(d.t).Get(s.stream.CreateConsumer(s.ctx, s.pullConfig(jetstream.ConsumerConfig{MaxAckPending: 1})))
		return s.delivered(s.pull(consumers[s]))
	})
	for range 3 {
		d.fill("a")
		d.both("get the new entry", func(s *side) string {
			got := s.pullWithoutWaiting(consumers[s])
			for got == "" && s == d.sides[0] && s.ctx.Err() == nil { // JetStream may update its consumers after it has answered the put
				got = s.pullWithoutWaiting(consumers[s])
			}
			return got
		})
	}
}

// pullWithoutWaiting describes the next entry, if there is one.
func (s *side) pullWithoutWaiting(c jetstream.Consumer) string {
	subject := "$JS.API.CONSUMER.MSG.NEXT.KV_" + s.name + "." + c.CachedInfo().Name
	nc := s.js.Conn()
	replies := must.In(s.t).Get(nc.SubscribeSync(nc.NewInbox()))
	defer func() { _ = replies.Unsubscribe() }() // fails only if the connection is closed
	if err := nc.PublishRequest(subject, replies.Subject, []byte(`{"batch":1,"no_wait":true}`)); err != nil {
		return err.Error()
	}
	m := must.In(s.t).Get(replies.NextMsg(patience))
	if m.Header.Get("Status") != "" {
		return ""
	}
	return fmt.Sprintf("\n%s %s=%q", s.number(must.In(s.t).Get(m.Metadata()).Sequence.Stream), m.Subject, m.Data)
}
