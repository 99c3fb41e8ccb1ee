// Package natskv tests the NATS KeyValue API with nats.go against real nodes.
package natskv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

const patience = 3 * time.Minute

func start(t *testing.T, o harness.Options) *harness.Cluster {
	t.Helper()
	o.NatsKV = true
	return harness.Start(t, o)
}

// connect uses the servers in their order, and reconnects quickly.
func connect(t *testing.T, urls string, opts ...nats.Option) *nats.Conn {
	t.Helper()
	return mustconnect.NATS(t, urls, append([]nats.Option{
		nats.DontRandomize(), nats.MaxReconnects(-1), nats.ReconnectWait(20 * time.Millisecond),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
	}, opts...)...)
}

// unavailable reports whether a request may succeed later, as after an election on a busy machine.
func unavailable(err error) bool {
	return err != nil && (errorCode(err) == 10008 || errors.Is(err, jetstream.ErrJetStreamNotEnabled) || errors.Is(err, nats.ErrNoResponders) ||
		errors.Is(err, jetstream.ErrNoStreamResponse) || errors.Is(err, nats.ErrDisconnected) || errors.Is(err, context.DeadlineExceeded) ||
		strings.Contains(err.Error(), "no_leader") || strings.Contains(err.Error(), "timeout"))
}

// retried repeats a call that may take effect twice for as long as the cluster is unavailable.
func retried[T any](t *testing.T, call func(context.Context) (T, error)) T {
	t.Helper()
	for all := waittest.Context(t); ; time.Sleep(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(all, 5*time.Second)
		v, err := call(ctx)
		cancel()
		if !unavailable(err) || all.Err() != nil {
			must.OK(t, err)
			return v
		}
	}
}

func errorCode(err error) int {
	var current *jetstream.APIError
	var legacy *nats.APIError
	switch {
	case errors.As(err, &current):
		return int(current.ErrorCode)
	case errors.As(err, &legacy):
		return int(legacy.ErrorCode)
	}
	return 0
}

// bucketOf creates a bucket, or opens it if it has the same settings.
func bucketOf(t *testing.T, nc *nats.Conn, cfg jetstream.KeyValueConfig) jetstream.KeyValue {
	t.Helper()
	return retried(t, func(ctx context.Context) (jetstream.KeyValue, error) {
		return must.In(t).Get(jetstream.New(nc)).CreateKeyValue(ctx, cfg)
	})
}

func put(t *testing.T, kv jetstream.KeyValue, key, value string) uint64 {
	t.Helper()
	return retried(t, func(ctx context.Context) (uint64, error) { return kv.PutString(ctx, key, value) })
}

func watch(t *testing.T, kv jetstream.KeyValue, keys string, opts ...jetstream.WatchOpt) jetstream.KeyWatcher {
	t.Helper()
	return retried(t, func(context.Context) (jetstream.KeyWatcher, error) {
		return kv.Watch(waittest.Context(t), keys, opts...)
	})
}

// next describes a watch's next update: KEY=VALUE, KEY deleted, KEY purged, "current" after the
// initial values, or "closed".
func next(t *testing.T, w jetstream.KeyWatcher) string {
	t.Helper()
	select {
	case e, open := <-w.Updates():
		if !open {
			return "closed"
		}
		return describe(e)
	case <-time.After(patience):
		t.Fatal("the watch is silent")
		return ""
	}
}

func describe(e jetstream.KeyValueEntry) string {
	switch {
	case e == nil:
		return "current"
	case e.Operation() == jetstream.KeyValueDelete:
		return e.Key() + " deleted"
	case e.Operation() == jetstream.KeyValuePurge:
		return e.Key() + " purged"
	}
	return fmt.Sprintf("%s=%s", e.Key(), e.Value())
}

func expect(t *testing.T, w jetstream.KeyWatcher, updates ...string) {
	t.Helper()
	for _, want := range updates {
		if got := next(t, w); got != want {
			t.Fatalf("the watch got %.80q, want %.80q", got, want)
		}
	}
}

// ask sends a raw request, and returns the reply and its error as "NUMBER DESCRIPTION", if any. The
// number of a status message is its status.
func ask(t *testing.T, nc *nats.Conn, m *nats.Msg) (reply *nats.Msg, failure string) {
	t.Helper()
	reply, err := nc.RequestMsg(m, patience)
	must.OK(t, err)
	var body struct{ Error *jetstream.APIError }
	if status := reply.Header.Get("Status"); status != "" {
		return reply, status + " " + reply.Header.Get("Description")
	}
	if json.Unmarshal(reply.Data, &body) == nil && body.Error != nil {
		return reply, fmt.Sprint(body.Error.ErrorCode, " ", body.Error.Description)
	}
	return reply, ""
}

func message(subject, body string, header ...string) *nats.Msg {
	m := nats.NewMsg(subject)
	for m.Data = []byte(body); len(header) > 1; header = header[2:] {
		m.Header.Set(header[0], header[1])
	}
	return m
}

// consumerRequest creates a consumer with settings in JSON, without the braces.
func consumerRequest(bucket, settings string) *nats.Msg {
	return message("$JS.API.CONSUMER.CREATE.KV_"+bucket, `{"stream_name":"KV_`+bucket+`","config":{`+settings+`}}`)
}

// ordered are the settings of an ordered consumer whose heartbeats play no part in a test.
func ordered(inbox string) string {
	return fmt.Sprintf(`"deliver_subject":%q,"flow_control":true,"max_deliver":1,"idle_heartbeat":%d`, inbox, time.Hour)
}
