package client

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func ok(*nats.Msg) *nats.Msg { return &nats.Msg{Header: headers(api.HeaderRevision, 7)} }

// TestWriteIsRepeatedUnderOneID: whatever may pass is tried again, as the same
// write.
func TestWriteIsRepeatedUnderOneID(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	script := []*nats.Msg{nil, fails(api.KindNoLeader), fails(api.KindTimeout), fails(api.KindOverloaded), fails(api.KindUnavailable)}
	calls := b.serve("kv.put.>", func(n int, m *nats.Msg) *nats.Msg {
		if n <= len(script) {
			return script[n-1]
		}
		return ok(m)
	})
	res, err := b.client().Put(deadline(t), "/db/primary", []byte("x"))
	if err != nil || res.Revision != 7 {
		t.Fatalf("%+v %v", res, err)
	}
	list := calls.all()
	if len(list) != len(script)+1 {
		t.Fatalf("%d attempts", len(list))
	}
	for _, m := range list {
		if id := m.Header.Get(api.HeaderMsgID); id == "" || id != list[0].Header.Get(api.HeaderMsgID) {
			t.Errorf("id %q after %q", id, list[0].Header.Get(api.HeaderMsgID))
		}
		if m.Subject != "kv.put.db.primary" || string(m.Data) != "x" {
			t.Errorf("%s %q", m.Subject, m.Data)
		}
	}
}

// TestConnectTooLate: whoever has given up gets no client, also where a server answers.
func TestConnectTooLate(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	c, err := client.Connect(ctx, b.server.ClientURL())
	if c != nil || !errors.Is(err, context.Canceled) || !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("%v, %v", c, err)
	}
}

// TestDefiniteErrorsAreFinal: what the cluster decided is not asked again.
func TestDefiniteErrorsAreFinal(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	want := &api.Error{Kind: api.KindCompareFailed, Message: "no", Revision: 9, ModRevision: 4}
	calls := b.serve("kv.put.>", func(int, *nats.Msg) *nats.Msg { return failsWith(want) })
	_, err := b.client().Put(deadline(t), "/a", nil, client.IfRevision(3), client.MsgID("mine"))
	var e *api.Error
	if !errors.Is(err, client.ErrCompareFailed) || !errors.As(err, &e) || *e != *want {
		t.Fatalf("%+v", err)
	}
	list := calls.all()
	if len(list) != 1 || list[0].Header.Get(api.HeaderIfRevision) != "3" || list[0].Header.Get(api.HeaderMsgID) != "mine" {
		t.Fatalf("%d attempts, headers %v", len(list), list[0].Header)
	}
}

// TestOlderNode: what a node does not know yet, it will after an update.
func TestOlderNode(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	b.serve(api.SubjectMemberList, func(int, *nats.Msg) *nats.Msg { return fails(api.KindUnknownOperation) })
	_, err := b.client().Members(deadline(t))
	if api.KindOf(err) != api.KindUnknownOperation || !strings.Contains(err.Error(), "upgrade all nodes") {
		t.Errorf("%v", err)
	}
}

// TestNobodyAnswers: the error names the program that is missing.
func TestNobodyAnswers(t *testing.T) {
	t.Parallel()
	c := newBus(t).client(client.Timeout(time.Second))
	_, status := c.Status(context.Background())
	_, sync := c.Sync(context.Background(), client.All())
	if status == nil || !strings.Contains(status.Error(), "a node is running") || sync == nil || !strings.Contains(sync.Error(), "kvorum-watch") {
		t.Errorf("status: %v\nsync: %v", status, sync)
	}
}

// TestOutcome: an error says "unknown" exactly where the write may have happened.
func TestOutcome(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer *nats.Msg
		nobody bool
		want   error
	}{
		"silence":                  {nil, false, client.ErrTimeout},
		"the cluster says timeout": {fails(api.KindTimeout), false, client.ErrTimeout},
		"no leader":                {fails(api.KindNoLeader), false, client.ErrNoLeader},
		"overloaded":               {fails(api.KindOverloaded), false, client.ErrOverloaded},
		"nobody":                   {nil, true, client.ErrNoLeader},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBus(t)
			if !c.nobody {
				b.serve("kv.put.>", func(int, *nats.Msg) *nats.Msg { return c.answer })
			}
			ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
			defer cancel()
			_, err := b.client().Put(ctx, "/a", nil)
			// The last attempt may be cut short by the deadline, whatever it
			// would have been answered.
			if !errors.Is(err, c.want) && !errors.Is(err, client.ErrTimeout) || !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("%v", err)
			}
		})
	}
}

// TestCauseIsKept: silence at the end does not hide what a node has said before.
func TestCauseIsKept(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(context.Context, *client.Client) error{
		"read":  func(ctx context.Context, c *client.Client) error { _, err := c.Get(ctx, "/a"); return err },
		"write": func(ctx context.Context, c *client.Client) error { _, err := c.Put(ctx, "/a", nil); return err },
	} {
		b := newBus(t)
		ctx, cancel := context.WithCancel(deadline(t))
		b.serve("kv.*.a", func(n int, _ *nats.Msg) *nats.Msg {
			switch n {
			case 1:
				return fails(api.KindNoLeader)
			case 3:
				cancel()
			}
			return nil
		})
		err := call(ctx, b.client())
		if !errors.Is(err, client.ErrTimeout) || !strings.Contains(err.Error(), "no_leader: as the test wants it") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestServerIsToldHowLong: an attempt gets seconds, however soon it is repeated, and more
// after the server has run out of time.
func TestServerIsToldHowLong(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	told := func(m *nats.Msg) time.Duration {
		d, err := time.ParseDuration(m.Header.Get("Request-Timeout"))
		if err != nil || d <= 0 {
			t.Errorf("%s: %v", m.Subject, m.Header)
		}
		return d
	}
	gets := b.serve("kv.get.a", func(n int, m *nats.Msg) *nats.Msg {
		return []*nats.Msg{nil, fails(api.KindTimeout), ok(m)}[min(n, 3)-1]
	})
	ranges := b.serve("kv.range", func(int, *nats.Msg) *nats.Msg { return answers(&kvpb.RangeResponse{}) })
	c := b.client()
	if _, err := c.Get(deadline(t), "/a"); err != nil {
		t.Fatal(err)
	}
	if all := gets.all(); told(all[0]) < 5*time.Second || told(all[2]) <= told(all[1]) {
		t.Errorf("it waits %v, %v and %v", told(all[0]), told(all[1]), told(all[2]))
	}
	const soon = 4 * time.Second // less than a range is waited for
	short, cancel := context.WithTimeout(deadline(t), soon)
	defer cancel()
	for _, ctx := range []context.Context{deadline(t), short} {
		if _, err := c.Range(ctx, client.All()); err != nil {
			t.Fatal(err)
		}
	}
	if whole, short := told(ranges.all()[0]), told(ranges.all()[1]); whole <= soon || short > soon {
		t.Errorf("a range waits %v, and %v where the context ends after %v", whole, short, soon)
	}
}

// TestOverloadIsLeftAlone: of the pauses after it each is twice as long, the first
// at least 50 ms.
func TestOverloadIsLeftAlone(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	calls := b.serve("kv.get.a", func(int, *nats.Msg) *nats.Msg { return fails(api.KindOverloaded) })
	ctx, cancel := context.WithTimeout(context.Background(), 340*time.Millisecond)
	defer cancel()
	if _, err := b.client().Get(ctx, "/a"); !errors.Is(err, client.ErrOverloaded) && !errors.Is(err, client.ErrTimeout) {
		t.Errorf("%v", err)
	}
	if n := len(calls.all()); n > 3 {
		t.Errorf("%d attempts within 340 ms", n)
	}
}

// TestSilenceThenRefusal: a later refusal that is certain of itself does not make
// the first attempt certain.
func TestSilenceThenRefusal(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	b.serve("kv.put.>", func(n int, _ *nats.Msg) *nats.Msg {
		switch n {
		case 1:
			return nil
		case 4:
			cancel()
		}
		return fails(api.KindNoLeader)
	})
	if _, err := b.client().Put(ctx, "/a", nil); !errors.Is(err, client.ErrTimeout) || !errors.Is(err, context.Canceled) {
		t.Fatalf("%v", err)
	}
}

// TestSilenceThenNoSpace: that the disk is full now does not say that the first
// attempt, which nobody answered, found it so. Without one it is certain.
func TestSilenceThenNoSpace(t *testing.T) {
	t.Parallel()
	for silent, want := range map[bool]error{true: client.ErrTimeout, false: client.ErrNoSpace} {
		b := newBus(t)
		b.serve("kv.put.>", func(n int, _ *nats.Msg) *nats.Msg {
			if n == 1 && silent {
				return nil
			}
			return fails(api.KindNoSpace)
		})
		if _, err := b.client().Put(deadline(t), "/a", nil); !errors.Is(err, want) {
			t.Fatalf("silent first: %v: %v", silent, err)
		}
	}
}

// TestBrokenConnection: a request whose connection breaks is sent again on the
// next one.
func TestBrokenConnection(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	c := b.client()
	calls := b.serve("kv.put.>", func(n int, m *nats.Msg) *nats.Msg {
		if n == 1 {
			b.cut(c)
			return nil
		}
		return ok(m)
	})
	if _, err := c.Put(deadline(t), "/a", nil); err != nil {
		t.Fatal(err)
	}
	if list := calls.all(); list[0].Header.Get(api.HeaderMsgID) != list[len(list)-1].Header.Get(api.HeaderMsgID) {
		t.Fatal("another id")
	}
}

func TestClosedClient(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	c := b.client()
	c.Close()
	if _, err := c.Put(deadline(t), "/a", nil); !errors.Is(err, client.ErrUnavailable) {
		t.Fatalf("%v", err)
	}
	if _, err := c.Watch(deadline(t), client.All()); !errors.Is(err, client.ErrUnavailable) {
		t.Fatalf("%v", err)
	}
}

func TestConnectFails(t *testing.T) {
	t.Parallel()
	for wait := 100 * time.Millisecond; ; wait *= 4 {
		ctx, cancel := context.WithTimeout(context.Background(), wait)
		_, err := client.Connect(ctx, "nats://127.0.0.1:1")
		cancel()
		if !errors.Is(err, client.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("%v", err)
		}
		if strings.Contains(err.Error(), "connection refused") {
			return
		}
		if wait > patience { // else there was no time for the first try
			t.Fatalf("it does not say why: %v", err)
		}
	}
}
