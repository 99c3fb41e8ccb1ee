package natskv

import (
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// A message id counts for the duplicate window and the lifetime of its bucket, and only if its put was stored.
func (d *differential) messageIDs() {
	d.both("puts with one message id", func(s *side) (got string) {
		create := func(window time.Duration) {
			must.In(d.t).Get(s.js.CreateStream(s.ctx, jetstream.StreamConfig{Name: "KV_" + s.name, Subjects: []string{"$KV." + s.name + ".>"}, MaxMsgsPerSubject: 1, Duplicates: window}))
		}
		put := func(value string, opts ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
			return s.js.Publish(s.ctx, "$KV."+s.name+".a", []byte(value), append(opts, jetstream.WithMsgID("id"))...)
		}
		create(time.Hour)
		refused := errorCode(must.Err(put("1", jetstream.WithExpectLastSequencePerSubject(1<<40))))
		first, second := must.In(d.t).Get(put("1")), must.In(d.t).Get(put("2"))
		must.OK(d.t, s.js.DeleteKeyValue(s.ctx, s.name))
		create(100 * time.Millisecond)
		recreated := must.In(d.t).Get(put("1"))
		waittest.Until(d.t, "the end of the window", func() bool { return !must.In(d.t).Get(put("1")).Duplicate })
		return fmt.Sprint(refused, first.Duplicate, second.Duplicate, second.Sequence-first.Sequence, recreated.Duplicate)
	})
}

// A key that never expires stays when its bucket gets a time to live.
func (d *differential) neverExpires() {
	d.both("a key with Nats-TTL: never", func(s *side) string {
		config := jetstream.StreamConfig{Name: "KV_" + s.name, Subjects: []string{"$KV." + s.name + ".>"}, MaxMsgsPerSubject: 1, AllowMsgTTL: true}
		stream := must.In(d.t).Get(s.js.CreateStream(s.ctx, config))
		must.In(d.t).Get(s.js.PublishMsg(s.ctx, message("$KV."+s.name+".never", "", "Nats-TTL", "never")))
		config.MaxAge = time.Second
		must.In(d.t).Get(s.js.UpdateStream(s.ctx, config))
		for range 2 { // a timer that the update has started ends before the second key's
			must.In(d.t).Get(s.js.Publish(s.ctx, "$KV."+s.name+".plain", nil))
			waittest.Until(d.t, "the expiry", func() bool { return must.Err(stream.GetLastMsgForSubject(s.ctx, "$KV."+s.name+".plain")) != nil })
		}
		return s.failure(must.Err(stream.GetLastMsgForSubject(s.ctx, "$KV."+s.name+".never")))
	})
}

// The writes of a connection keep their order with and without a reply subject.
func (d *differential) plainOrder() {
	d.both("plain and other puts", func(s *side) string {
		kv, nc, subject := must.In(d.t).Get(s.js.CreateKeyValue(s.ctx, d.bucket)), s.js.Conn(), "$KV."+s.name+"."
		for range 2000 {
			must.OK(d.t, nc.Publish(subject+"a", []byte("early")))
		}
		must.In(d.t).Get(kv.PutString(s.ctx, "a", "final"))
		for range 500 {
			must.In(d.t).Get(s.js.PublishAsync(subject+"b", []byte("early")))
		}
		must.OK(d.t, nc.Publish(subject+"b", []byte("final")))
		<-s.js.PublishAsyncComplete()
		must.In(d.t).Get(kv.Put(s.ctx, "c", nil))
		return describe(must.In(d.t).Get(kv.Get(s.ctx, "a"))) + describe(must.In(d.t).Get(kv.Get(s.ctx, "b")))
	})
}

// The bucket is large enough for bulk steps.
func (d *differential) largeBucket() {
	for _, empty := range []string{"PURGE", "DELETE"} {
		d.both(empty, func(s *side) string {
			must.In(d.t).Get(s.js.CreateKeyValue(s.ctx, d.bucket))
			for page := range 18 {
				for i := range 500 {
					must.In(d.t).Get(s.js.PublishAsync(fmt.Sprintf("$KV.%s.%d.%d", s.name, page, i), nil))
				}
				<-s.js.PublishAsyncComplete()
			}
			reply, _ := ask(d.t, s.js.Conn(), message("$JS.API.STREAM."+empty+".KV_"+s.name, ""))
			kv := bucketOf(d.t, s.js.Conn(), d.bucket)
			must.In(d.t).Get(kv.Create(s.ctx, "17.1", nil))
			return fmt.Sprint(string(reply.Data), must.In(d.t).Get(kv.Keys(s.ctx)), must.In(d.t).Get(kv.Status(s.ctx)).Values())
		})
	}
}
