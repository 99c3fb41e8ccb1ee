package backend

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func publish(b *Backend) <-chan error {
	done := make(chan error, 1)
	r := Request{Principal: "7", Subject: api.SubjectBucketWrite, Write: true, Plain: true}
	b.Go(r, &kvpb.BucketWriteRequest{Key: []byte("/b/1")}, func(_ *nats.Msg, err error) { done <- err })
	return done
}

func TestPlainWriteWaitsLongerForALeader(t *testing.T) {
	b, _ := start(t, elsewhere)
	b.forwarder.term = func() uint64 { return 0 }
	request := write(b, "/b/1")
	between := time.Now()
	plain := publish(b)
	if b.forwarder.resume(between.Add(plainPatience)); len(request) != 1 || len(plain) != 0 {
		t.Fatalf("%d requests and %d plain writes have ended", len(request), len(plain))
	}
	if b.forwarder.resume(time.Now().Add(2 * plainPatience)); len(plain) != 1 {
		t.Error("the plain write waits for ever")
	}
}

func TestPlainWriteOutlastsAnOverload(t *testing.T) {
	replies := []*nats.Msg{refusal(api.KindOverloaded), {}}
	b, _ := start(t, func(_ string, _ *nats.Msg, done func(*nats.Msg)) bool {
		reply := replies[0]
		replies = replies[1:]
		done(reply)
		return true
	})
	go b.Run(t.Context())
	if err := <-publish(b); err != nil {
		t.Error(err)
	}
}
