package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// An ordinary client follows every event with the state before it, in order and
// without a gap, also past the death of the leader.
func TestFeed(t *testing.T) {
	t.Parallel()
	const puts = 100
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	cl := c.Client()
	start, err := cl.Put(ctx, "/a", []byte("0"))
	if err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	waiting, gotPage := context.WithCancel(ctx)
	defer gotPage()
	go func() {
		for i := 1; i <= puts; i++ {
			if i == puts/2 {
				<-waiting.Done() // the follower has a page of the first term
				c.Nodes[c.Leader()].Kill()
			}
			if _, err := cl.Put(ctx, "/a", fmt.Append(nil, i)); err != nil {
				written <- err
				return
			}
		}
		written <- nil
	}()
	f := feed.NewFollower(c.Client().Conn(), feed.Public, api.End(start.Revision), nil)
	f.PrevKV = true
	seen, enough := 0, errors.New("enough")
	terms := map[uint64]bool{}
	err = f.Follow(ctx, func(p *kvpb.FeedResponse) error {
		for _, e := range p.Events {
			seen++
			if string(e.Kv.Value) != fmt.Sprint(seen) || string(e.PrevKv.GetValue()) != fmt.Sprint(seen-1) {
				return fmt.Errorf("event %d is %v", seen, e)
			}
		}
		terms[p.Term] = true
		gotPage()
		if seen == puts {
			return enough
		}
		return nil
	})
	if err != enough {
		t.Errorf("after %d events: %v", seen, err)
	}
	if len(terms) < 2 || terms[0] {
		t.Errorf("the pages are of terms %v", terms)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

// The feed in JSON, and who answers it.
func TestFeedAnswers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	put, err := c.Client().Put(ctx, "/a", []byte("1"))
	if err != nil {
		t.Fatal(err)
	}
	body := fmt.Appendf(nil, `{"after":"%d","wait":"15s","key":"/a"}`, put.Revision-1)
	ask := func(node int, subject string) *nats.Msg {
		t.Helper()
		m := answered(t, c.ClientOf(node).Conn(), &nats.Msg{Subject: subject, Data: body})
		if !strings.Contains(string(m.Data), `"value":"1"`) || m.Header.Get(api.HeaderTerm) == "" {
			t.Errorf("%s at %s: %v %s", subject, c.Nodes[node].Name, m.Header, m.Data)
		}
		return m
	}
	for i, n := range c.Nodes {
		// A node that has just started leaves reads to others.
		c.Until("an answer of "+n.Name, func(context.Context) bool {
			return ask(i, api.SubjectFeed).Header.Get(api.HeaderNode) == n.Name
		})
		c.Until("an answer of the leader", func(context.Context) bool { // it may change
			return ask(i, api.SubjectFeedLeader).Header.Get(api.HeaderNode) == c.Nodes[c.Leader()].Name
		})
	}
	leader := c.Leader()
	// Without a quorum nobody is the leader, and any node still gives what it has.
	for i, n := range c.Nodes {
		if i != leader {
			n.Kill()
		}
	}
	c.Until("no leader", func(context.Context) bool {
		_, err := c.ClientOf(leader).Conn().Request(api.SubjectFeedLeader, body, 5*time.Second)
		return errors.Is(err, nats.ErrNoResponders)
	})
	ask(leader, api.SubjectFeed)
}

// Too many feeds on one node are refused; those that wait are answered when it
// stops.
func TestFeedsAreBounded(t *testing.T) {
	const most = 1024
	c := harness.Start(t, harness.Options{Nodes: 1})
	nc := c.Client().Conn()
	inbox := nc.NewRespInbox()
	sub, err := nc.SubscribeSync(inbox)
	if err != nil {
		t.Fatal(err)
	}
	for range most + 1 {
		if err := nc.PublishRequest(api.SubjectFeed, inbox, []byte(`{"after":"1000000","wait":"1m"}`)); err != nil {
			t.Fatal(err)
		}
	}
	answered := func(want api.Kind) {
		t.Helper()
		m, err := sub.NextMsg(waittest.Timeout)
		if err != nil {
			t.Fatal(err)
		}
		if e := api.ParseError(m.Header, m.Data); e == nil || e.Kind != want {
			t.Fatalf("answered %v %s, want %s", e, m.Data, want)
		}
	}
	answered(api.KindOverloaded)
	c.Nodes[0].Signal(syscall.SIGTERM)
	for range most {
		answered(api.KindUnavailable)
	}
}
