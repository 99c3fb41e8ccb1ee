package backend

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

func refusal(kind api.Kind) *nats.Msg {
	e := api.Errorf(kind, "test")
	return &nats.Msg{Header: e.Header(), Data: e.Body()}
}

func fixedStamp() stamp.Stamp { return stamp.Stamp{Floor: 5, AuthRevision: 3} }

// start returns a backend whose node gets every request.
func start(serve func(m *nats.Msg, done func(*nats.Msg))) *Backend {
	return New(func(_ string, m *nats.Msg, done func(*nats.Msg)) bool {
		serve(m, done)
		return true
	}, fixedStamp, nil, 0)
}

func silent(*nats.Msg, func(*nats.Msg)) {}

func requestOf(sender string) Request {
	return Request{Principal: "7", Sender: fair.Named(sender), Reply: "_INBOX." + sender + ".1", Subject: api.SubjectBucketWrite, Write: true}
}

func write(b *Backend, sender, key string) <-chan error {
	done := make(chan error, 1)
	b.Go(requestOf(sender), &kvpb.BucketWriteRequest{Key: []byte(key)}, func(_ *nats.Msg, err error) { done <- err })
	return done
}

func TestWhatIsRetried(t *testing.T) {
	for name, c := range map[string]struct {
		subject  string
		refusal  api.Kind
		attempts int
	}{
		"a read":                           {api.SubjectBucketGet, api.KindTimeout, 2},
		"a read of an overloaded node":     {api.SubjectBucketGet, api.KindOverloaded, 1},
		"a change of a bucket":             {api.SubjectBucketSet, api.KindNoLeader, 2},
		"a change that may be applied":     {api.SubjectBucketSet, api.KindTimeout, 1},
		"a write, which the relay repeats": {api.SubjectBucketWrite, api.KindNoLeader, 1},
	} {
		t.Run(name, func(t *testing.T) {
			replies := []*nats.Msg{refusal(c.refusal), {}}
			b := start(func(_ *nats.Msg, done func(*nats.Msg)) {
				reply := replies[0]
				replies = replies[1:]
				done(reply)
			})
			_, err := b.Do(t.Context(), Request{Subject: c.subject, Write: c.subject != api.SubjectBucketGet}, &kvpb.BucketGetRequest{})
			must.Equal(t, 2-len(replies), c.attempts)
			must.Equal(t, err == nil, c.attempts == 2)
			must.Equal(t, b.bytes.Used(), 0)
		})
	}
}

func TestUnknownOutcomeIsNamed(t *testing.T) {
	b := start(func(_ *nats.Msg, done func(*nats.Msg)) { done(refusal(api.KindTimeout)) })
	if err := <-write(b, "writer", "/b/1"); !strings.Contains(err.Error(), "may have taken effect") {
		t.Fatal(err)
	}
}

// Only a write with a client's duplicate id can have an earlier copy, so only that needs the floor of its arrival.
func TestStampOfAWrite(t *testing.T) {
	for mayBeRepeat, want := range map[bool]string{false: "0-3", true: "5-3"} {
		var got string
		r := requestOf("writer")
		r.MayBeRepeat = mayBeRepeat
		start(func(m *nats.Msg, _ func(*nats.Msg)) { got = m.Header.Get(stamp.Header) }).Go(r, &kvpb.BucketWriteRequest{}, nil)
		must.Equal(t, got, want)
	}
}

func TestReadGoesToAnotherNode(t *testing.T) {
	bus := must.In(t).Get(natsbus.StartClient(natsbus.ClientConfig{Name: "a", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret"}))
	t.Cleanup(bus.Close)
	conn := must.In(t).Get(bus.Delegate())
	must.In(t).Get(conn.Subscribe(natsbus.As("7")+api.SubjectBucketGet, func(m *nats.Msg) { _ = m.Respond([]byte("elsewhere")) }))
	b := New(func(string, *nats.Msg, func(*nats.Msg)) bool { return false }, fixedStamp, conn, 0)
	reply := must.In(t).Get(b.Do(t.Context(), Request{Principal: "7", Subject: api.SubjectBucketGet}, &kvpb.BucketGetRequest{}))
	must.Equal(t, string(reply.Data), "elsewhere")
	must.Equal(t, b.bytes.Used(), 0)
}

func TestExclusiveFunctionRunsBetweenTheWritesOfItsConnection(t *testing.T) {
	submitted := make(chan func(*nats.Msg), 3)
	b := start(func(_ *nats.Msg, done func(*nats.Msg)) { submitted <- done })
	running, finish := make(chan struct{}), make(chan struct{})
	write(b, "writer", "/b/before")
	b.Exclusively(requestOf("writer"), 0, func(Request) (*nats.Msg, error) {
		close(running)
		<-finish
		return &nats.Msg{}, nil
	}, func(*nats.Msg, error) {})
	last := write(b, "writer", "/b/after")
	must.Equal(t, len(submitted), 1)
	must.Equal(t, b.streams[streamKey{"7", "_INBOX.writer"}].exclusive, false)
	(<-submitted)(&nats.Msg{})
	<-running
	must.Equal(t, len(submitted), 0)
	close(finish)
	(<-submitted)(&nats.Msg{})
	must.OK(t, <-last)
}

func TestBacklogIsBoundedAndShared(t *testing.T) {
	b, key := start(silent), strings.Repeat("k", 1<<20)
	for range max(waitingBytesMax, fair.BurstBytes()) >> 20 {
		write(b, "writer", key)
	}
	must.Equal(t, api.KindOf(<-write(b, "writer", key)), api.KindOverloaded)
	must.Equal(t, len(write(b, "neighbour", key)), 0)
}

func TestBacklogKeepsItsSizeUnderAMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(96 << 20))
	b, body := start(silent), make([]byte, 10_000)
	for i := range waitingBytesMax / (len(body) + callBytes) {
		if !b.admit(&call{Write: true, body: body}) {
			t.Fatalf("write %d was refused", i)
		}
	}
}
