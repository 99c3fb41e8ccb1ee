package natskv

import (
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// pullConfig keeps timeouts out of a test.
func (s *side) pullConfig(c jetstream.ConsumerConfig) jetstream.ConsumerConfig {
	c.InactiveThreshold = 10 * time.Minute
	if c.AckWait == 0 {
		c.AckWait = time.Hour
	}
	return c
}

// pullOne does not take a busy machine for missed heartbeats.
func pullOne(c jetstream.Consumer) (jetstream.Msg, error) {
	return c.Next(jetstream.FetchMaxWait(patience), jetstream.FetchHeartbeat(patience/3))
}

func (s *side) pull(c jetstream.Consumer) jetstream.Msg {
	return must.In(s.t).Get(pullOne(c))
}

func (s *side) delivered(m jetstream.Msg) string {
	meta := must.In(s.t).Get(m.Metadata())
	return fmt.Sprintf("\n%s %s=%q, message %d, delivery %d", s.number(meta.Sequence.Stream), m.Subject(), m.Data(), meta.Sequence.Consumer, meta.NumDelivered)
}

// drain describes the entries that a new consumer has.
func (s *side) drain(c jetstream.Consumer) (got string) {
	for range c.CachedInfo().NumPending {
		got += s.delivered(s.pull(c))
	}
	return got
}

func (s *side) acknowledged(c jetstream.Consumer) string {
	info := must.In(s.t).Get(c.Info(s.ctx))
	return fmt.Sprintf("\n%d sent, %d unacknowledged", info.Delivered.Consumer, info.NumAckPending)
}

// resume reads from a revision with an ordered consumer, which resumes for every entry.
func (d *differential) resume() {
	filter, from := d.filter(), d.IntN(len(d.written))
	d.both(fmt.Sprintf("resume %s after #%d", filter, from), func(s *side) (got string) {
		c := must.In(d.t).Get(s.stream.OrderedConsumer(s.ctx, jetstream.OrderedConsumerConfig{
			FilterSubjects: []string{"$KV." + s.name + "." + filter}, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: s.revision(from) + 1,
		}))
		for range min(c.CachedInfo().NumPending, 4) {
			got += s.delivered(s.pull(c))
		}
		return got
	})
}

func (d *differential) fill(keys ...string) {
	for _, key := range keys {
		d.both("put "+key, func(s *side) string {
			revision, err := s.apis[0].put(key, []byte(key))
			return s.wrote(key, revision, err)
		})
	}
}

func (d *differential) acknowledgements() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket})
	d.fill("a", "b", "c", "d")
	create := func(s *side, c jetstream.ConsumerConfig) jetstream.Consumer {
		return must.In(d.t).Get(s.stream.CreateConsumer(s.ctx, s.pullConfig(c)))
	}
	for _, policy := range []jetstream.AckPolicy{jetstream.AckExplicitPolicy, jetstream.AckAllPolicy} {
		d.both(fmt.Sprint("acknowledge the second of three with ", policy), func(s *side) string {
			c := create(s, jetstream.ConsumerConfig{AckPolicy: policy})
			_, second, _ := s.pull(c), s.pull(c), s.pull(c)
			must.OK(d.t, second.DoubleAck(s.ctx))
			return s.acknowledged(c) + fmt.Sprint(", floor ", must.In(d.t).Get(c.Info(s.ctx)).AckFloor.Consumer)
		})
	}
	// With room for one unacknowledged entry, the order of deliveries does not depend on timing.
	d.both("reject, terminate and acknowledge", func(s *side) (got string) {
		c := create(s, jetstream.ConsumerConfig{MaxAckPending: 1})
		for _, answer := range []string{"-NAK", `-NAK {"delay":1000000}`, "+TERM", "+ACK", "-NAK", ""} {
			m := s.pull(c)
			got += s.delivered(m)
			must.In(d.t).Get(s.js.Conn().Request(m.Reply(), []byte(answer), patience))
		}
		return got + s.acknowledged(c)
	})
	d.both("let the wait pass", func(s *side) (got string) {
		c := create(s, jetstream.ConsumerConfig{MaxAckPending: 1, AckWait: 20 * time.Millisecond})
		first := s.pull(c)
		got = s.delivered(first) + s.delivered(s.pull(c)) + s.delivered(s.pull(c))
		must.OK(d.t, first.DoubleAck(s.ctx)) // that of an earlier delivery counts
		return got + s.delivered(s.pull(c))
	})
	d.both("give up", func(s *side) string {
		c := create(s, jetstream.ConsumerConfig{MaxAckPending: 1, AckWait: 20 * time.Millisecond, MaxDeliver: 2})
		return s.delivered(s.pull(c)) + s.delivered(s.pull(c)) + s.delivered(s.pull(c))
	})
	consumers, held := map[*side]jetstream.Consumer{}, map[*side]jetstream.Msg{}
	d.both("hold a", func(s *side) string {
		consumers[s] = create(s, jetstream.ConsumerConfig{MaxAckPending: 1})
		held[s] = s.pull(consumers[s])
		return s.delivered(held[s])
	})
	d.fill("a")
	d.both("reject a value that was replaced", func(s *side) string {
		must.OK(d.t, held[s].Nak())
		return s.delivered(s.pull(consumers[s]))
	})
}

func (d *differential) durable() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket})
	d.fill("a", "b")
	config := jetstream.ConsumerConfig{Durable: "d", AckWait: time.Hour}
	for range 2 {
		d.both("continue on another connection", func(s *side) string {
			nc := connect(d.t, s.js.Conn().ConnectedUrl())
			defer nc.Close()
			m := s.pull(must.In(d.t).Get(must.In(d.t).Get(jetstream.New(nc)).CreateOrUpdateConsumer(s.ctx, "KV_"+s.name, config)))
			must.OK(d.t, m.DoubleAck(s.ctx))
			return s.delivered(m)
		})
	}
	d.fill("c")
	d.both("open, list and delete", func(s *side) string {
		got := s.delivered(s.pull(must.In(d.t).Get(s.stream.Consumer(s.ctx, "d"))))
		var names []string
		for name := range s.stream.ConsumerNames(s.ctx).Name() {
			names = append(names, name)
		}
		_, other := s.stream.CreateConsumer(s.ctx, jetstream.ConsumerConfig{Durable: "d", HeadersOnly: true})
		must.OK(d.t, s.stream.DeleteConsumer(s.ctx, "d"))
		_, gone := s.stream.Consumer(s.ctx, "d")
		return fmt.Sprint(got, slices.Contains(names, "d"), s.failure(other), s.failure(gone))
	})
}
