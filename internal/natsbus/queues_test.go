package natsbus

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

func TestQueueGroupsThatDoNotFitCloseOnlyTheirConnection(t *testing.T) {
	const subject, nameBytes = "kvwatch.jobs", 4000
	d, ctx := users("7"), waittest.Context(t)
	b := startClient(t, d.config("a"))
	route := must.In(t).Get(b.OpenEventRoute(ctx, func() {}))
	defer route.Close()
	worker, greedy := subscriber(t, b), subscriber(t, b)
	subs := []*nats.Subscription{must.In(t).Get(worker.SubscribeSync(subject)), must.In(t).Get(worker.QueueSubscribeSync(subject, "workers"))}
	must.In(t).Get(greedy.QueueSubscribeSync(subject, "x"))
	fill := func(bytes int) { // with that many bytes of names and spaces
		for ; bytes > 0; bytes -= nameBytes {
			must.In(t).Get(greedy.QueueSubscribeSync(subject, fmt.Sprintf("%0*d", min(bytes, nameBytes)-1, bytes)))
		}
		must.OK(t, greedy.Flush())
	}
	deliver := func(connections int) {
		t.Helper()
		must.OK(t, worker.Flush())
		route.Send(&Outgoing{Inbox: subject, Data: []byte("job"), QueueGroups: b.QueueGroups(subject, nil)})
		must.OK(t, route.Flush(ctx))
		for _, sub := range subs {
			must.In(t).Get(sub.NextMsgWithContext(ctx))
		}
		if got := len(b.Connections()); got != connections {
			t.Fatalf("%d connections are open, want %d", got, connections)
		}
	}
	fill(routeLineBytesMax - len(subject) - len("workers x "))
	deliver(2)
	fill(nameBytes)
	deliver(1)
	mustEventually(t, "the connection with most groups is closed", greedy.IsClosed)
}

func TestQueueGroupsThatDoNotFitLeaveALeafLinkOpen(t *testing.T) {
	const subject, nameBytes = "kvwatch.jobs", 3000
	const groups = routeLineBytesMax/nameBytes + 2
	_, b := bystander(t, false)
	ctx := waittest.Context(t)
	route := must.In(t).Get(b.OpenEventRoute(ctx, func() {}))
	defer route.Close()
	hub := far(t, b, "", nil)
	for i := range groups {
		must.In(t).Get(hub.QueueSubscribeSync(subject, fmt.Sprintf("%0*d", nameBytes, i)))
	}
	subs := []*nats.Subscription{must.In(t).Get(hub.SubscribeSync(subject)), must.In(t).Get(hub.QueueSubscribeSync(subject, "workers"))}
	mustEventually(t, "all subscriptions", func() bool { return b.interest.Copies(subject) == groups+len(subs) })
	link := b.Connections()[0].ID
	route.Send(&Outgoing{Inbox: subject, Data: []byte("job"), QueueGroups: b.QueueGroups(subject, nil)})
	if b.server.NATS.GetLeafNode(link) == nil {
		t.Fatal("the link was closed")
	}
	for _, sub := range subs {
		must.In(t).Get(sub.NextMsgWithContext(ctx))
	}
}
