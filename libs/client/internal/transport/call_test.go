package transport

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func refuse(kind api.Kind) *nats.Msg {
	e := api.Errorf(kind, "test")
	return &nats.Msg{Header: e.Header(), Data: e.Body()}
}

// A node may still read an attempt when the next one is made.
func TestAttemptsShareNoHeaders(t *testing.T) {
	var asked []*nats.Msg
	node := func(m *nats.Msg) *nats.Msg {
		if asked = append(asked, m); len(asked) == 1 {
			return refuse(api.KindTimeout)
		}
		return succeed(m)
	}
	atNode(t, node, func(t *testing.T, c *Conn) {
		c.config.Timeout = time.Minute
		must.OK(t, send(t.Context(), c, api.SubjectPut, 0))
		for i, want := range []string{"5s", "10s"} {
			if got := asked[i].Header.Get(api.HeaderTimeout); got != want {
				t.Errorf("attempt %d has the timeout %s, want %s", i+1, got, want)
			}
		}
	})
}

func TestWriteEndsBeforeItsIDCanBeForgotten(t *testing.T) {
	for _, x := range []struct {
		subject string
		refusal api.Kind
		early   bool
	}{{api.SubjectPut, api.KindTimeout, true}, {api.SubjectPut, api.KindNoLeader, false}, {api.SubjectGet, api.KindTimeout, false}} {
		atNode(t, func(*nats.Msg) *nats.Msg { return refuse(x.refusal) }, func(t *testing.T, c *Conn) {
			c.config.Timeout = time.Minute
			began := time.Now()
			err := send(t.Context(), c, x.subject, 0)
			if took := time.Since(began); api.KindOf(err) != x.refusal || (took < api.DedupMinMillis*time.Millisecond) != x.early {
				t.Errorf("%+v: %v after %v", x, err, took)
			}
		})
	}
}

func TestOnlyTheDefaultTimeoutExcludesBusyTime(t *testing.T) {
	for exact, want := range map[bool]time.Duration{true: 10 * time.Second, false: 17 * time.Second} {
		atNode(t, func(*nats.Msg) *nats.Msg { return refuse(api.KindUnavailable) }, func(t *testing.T, c *Conn) {
			c.config.Exact = exact
			began := time.Now()
			time.AfterFunc(8*time.Second, func() { c.busy.Add(int64(7 * time.Second)) })
			if err := send(t.Context(), c, api.SubjectGet, 0); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != want {
				t.Errorf("exact is %t: %v after %v, want %v", exact, err, time.Since(began), want)
			}
		})
	}
}

func TestCompactionIsRepeatedUntilItsDeadline(t *testing.T) {
	atNode(t, func(*nats.Msg) *nats.Msg { return refuse(api.KindTimeout) }, func(t *testing.T, c *Conn) {
		c.config.Timeout = time.Minute
		_, err := c.Do(t.Context(), Request{Subject: api.SubjectCompact, Header: nats.Header{}, Write: true})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the call ended before its deadline: %v", err)
		}
	})
}
