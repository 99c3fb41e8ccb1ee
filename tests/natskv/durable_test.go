package natskv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestConsumersOfUsers(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, root := waittest.Context(t), enableUsers(t, c)
	as := func(user string) *nats.Conn { return connect(t, c.URLs[0], nats.UserInfo(user, user)) }
	bucketOf(t, as("root"), jetstream.KeyValueConfig{Bucket: "b"})
	must.In(t).Get(root.Txn().Then(client.Put("/b/app/1", nil), client.Put("/b/app/2", nil), client.Put("/b/app/3", nil), client.Put("/b/secret", nil)).Commit(ctx))
	own, other := must.In(t).Get(must.In(t).Get(jetstream.New(as("partial"))).Stream(ctx, "KV_b")), as("reader")

	t.Run("subjects need read permission", func(t *testing.T) {
		if got := must.In(t).Get(own.Info(ctx, jetstream.WithSubjectFilter("$KV.b.app.*"))).State.Subjects; len(got) != 3 {
			t.Errorf("subjects: %v", got)
		}
		if _, err := own.Info(ctx, jetstream.WithSubjectFilter(">")); err == nil || !strings.Contains(err.Error(), "permission_denied") {
			t.Errorf("all subjects: %v", err)
		}
	})
	t.Run("each filter needs read permission", func(t *testing.T) {
		_, err := own.CreateConsumer(ctx, jetstream.ConsumerConfig{FilterSubjects: []string{"$KV.b.app.1", "$KV.b.secret"}})
		if err == nil || !strings.Contains(err.Error(), "permission_denied") {
			t.Errorf("the consumer: %v", err)
		}
	})
	t.Run("Next gets through a transaction", func(t *testing.T) {
		ordered := must.In(t).Get(own.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{FilterSubjects: []string{"$KV.b.app.>"}}))
		for i := 1; i <= 3; i++ {
			if got := must.In(t).Get(pullOne(ordered)).Subject(); got != fmt.Sprint("$KV.b.app.", i) {
				t.Fatalf("entry %d is %s", i, got)
			}
		}
	})

	// Only its user reaches a durable consumer.
	config := jetstream.ConsumerConfig{Durable: "d", FilterSubject: "$KV.b.app.>", AckWait: patience}
	durable := must.In(t).Get(own.CreateConsumer(ctx, config))
	first := must.In(t).Get(pullOne(durable))
	must.OK(t, other.Publish(first.Reply(), nil))
	if m, _ := ask(t, other, message("$JS.API.CONSUMER.NAMES.KV_b", "")); !strings.Contains(string(m.Data), `"consumers":[]`) {
		t.Errorf("another user's consumers: %s", m.Data)
	}
	if n := must.In(t).Get(durable.Info(ctx)).NumAckPending; n != 1 {
		t.Fatalf("%d entries are unacknowledged", n)
	}

	// It ends with its node, visibly. When it is created again, it repeats entries and skips none.
	must.OK(t, first.DoubleAck(ctx))
	c.Nodes[0].Kill()
	c.Nodes[0].Start()
	c.Until("the consumer to be missed", func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // a request can be lost with the connection
		defer cancel()
		_, err := durable.Info(ctx)
		return errors.Is(err, jetstream.ErrConsumerNotFound)
	})
	if _, err := pullOne(durable); !errors.Is(err, jetstream.ErrConsumerDeleted) {
		t.Errorf("a pull: %v", err)
	}
	durable = retried(t, func(ctx context.Context) (jetstream.Consumer, error) { return own.CreateConsumer(ctx, config) })
	if got := must.In(t).Get(pullOne(durable)).Subject(); got != first.Subject() {
		t.Errorf("the first entry is %s", got)
	}
}
