package natskv

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// series resumes inside revision 2 as an ordered consumer's Next and Fetch do: with a new consumer for each pull.
type series struct {
	*testing.T
	nc     *nats.Conn
	name   string
	serial int
}

// pull returns the inbox of a pull that has got keys. The inbox stays subscribed.
func (s *series) pull(keys string) *nats.Subscription {
	s.Helper()
	s.serial++
	name, want := fmt.Sprint(s.name, "_", s.serial), strings.Fields(keys)
	createPull(s.T, s.nc, name, `,"deliver_policy":"by_start_sequence","opt_start_seq":3`)
	inbox := s.subscribe(s.nc.NewInbox())
	must.OK(s, s.nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.KV_b."+name, inbox.Subject, fmt.Append(nil, len(want))))
	for _, key := range want {
		if m, err := inbox.NextMsg(patience); err != nil || m.Subject != "$KV.b."+key {
			s.Fatalf("pull %d got %v, %v, want %s", s.serial, m, err, key)
		}
	}
	return inbox
}

func (s *series) subscribe(inbox string) *nats.Subscription {
	sub, err := s.nc.SubscribeSync(inbox)
	must.OK(s, err)
	return sub
}

func TestResumeInsideARevision(t *testing.T) {
	node := &fakeNode{}
	for i, revision := range []int64{1, 2, 2, 2, 2, 3} {
		node.put(fmt.Sprint(i), revision)
	}
	nc := serve(t, node)

	t.Run("each series makes its own progress", func(t *testing.T) {
		a, b := &series{T: t, nc: nc, name: "a"}, &series{T: t, nc: nc, name: "b"}
		a.pull("1")
		a.pull("2 3")
		b.pull("1")
		a.pull("4")
		a.pull("5")
	})
	t.Run("a reconnect starts again", func(t *testing.T) {
		s := &series{T: t, nc: nc, name: "reconnect"}
		inbox := s.pull("1 2")
		must.OK(t, inbox.Unsubscribe())
		ask(t, nc, "$JS.API.CONSUMER.INFO.KV_b.none", "") // the service has seen the inbox go
		s.subscribe(inbox.Subject)
		s.pull("1")
	})
	// Requests share one subscription, so the service cannot tell whether their client listens.
	t.Run("what may be lost is sent twice", func(t *testing.T) {
		for i, entry := range strings.Fields("1:4 1:4 2:3 2:3 3:2 3:2 4:1 4:1 5:0") {
			name := fmt.Sprint("doubt_", i)
			createPull(t, nc, name, `,"deliver_policy":"by_start_sequence","opt_start_seq":3`)
			expectPulls(t, nc, name, entry)
		}
	})
}

// PHP's client ends a listing at any status, and then deletes the consumer.
func TestDeleteFailsAfterAMissedPull(t *testing.T) {
	nc := serve(t, &fakeNode{})
	for _, want := range []string{`"success":true`, "consumer not found"} {
		if m := ask(t, nc, "$JS.API.CONSUMER.DELETE.KV_b.lost", ""); !strings.Contains(string(m.Data), want) {
			t.Errorf("got %s, want %s", m.Data, want)
		}
		ask(t, nc, "$JS.API.CONSUMER.MSG.NEXT.KV_b.lost", "1")
	}
}
