package consumer

import (
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

func TestPullsEndWithTheRightStatus(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1", "b=1", "c=1")
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{}))
		n.expect()
		n.pull("p", `{"batch":1,"max_bytes":5}`)
		n.expect("Message Size Exceeds MaxBytes")
		n.pull("p", "1")
		n.expect("a@2/2")
		n.pull("p", `{"batch":9,"expires":1000000000}`)
		n.expect("b@2/1", "c@2/0")
		time.Sleep(time.Second)
		n.expect("Request Timeout")
		n.pull("p", `{"no_wait":true}`)
		n.expect("No Messages")
		n.pull("p", "1")
		must.OK(t, n.set.Delete(ID{Bucket: "b", Name: "p"}))
		n.expect("Consumer Deleted")
	})
}

func TestPullGetsNothingThatWasPurgedBeforeIt(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{}))
		n.pull("p", "1")
		n.expect()
		n.put("a=1")
		n.expect("a@2/0")
		n.put("secret=1")
		n.put("b=1")
		n.purge(3)
		n.expect()
		n.pull("p", "1")
		n.expect("b@4/0")
	})
}

func TestSlowListingMissesNoLaterEntry(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1", "b=1")
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{DeliverPolicy: jsapi.DeliverLastPerSubject}))
		n.put("b=2")
		n.put("b=3")
		n.pull("p", "9")
		n.expect("a@2/1", "b@3/1", "b@4/0")
	})
}

func TestTiedEntriesAreSentOnceEach(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1", "b=1", "c=1")
		for _, e := range n.events {
			e.Sub = 0
		}
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{}))
		for _, want := range []string{"a@2/2", "b@2/1", "c@2/0"} {
			n.pull("p", "1")
			n.expect(want)
		}
	})
}

func TestSeriesOfConsumersGetsThroughOneRevision(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1", "b=1", "c=1", "d=1")
		count := 0
		next := func(want string) {
			t.Helper()
			count++
			name := fmt.Sprint("series_", count)
			must.In(t).Get(n.create(name, jsapi.ConsumerConfig{DeliverPolicy: jsapi.DeliverFromSequence, StartSequence: 3}))
			n.pull(name, `{"batch":1,"expires":1000000000}`)
			n.expect(want)
		}
		next("b@2/2")
		next("c@2/1")
		time.Sleep(time.Second) // the pull may have timed out before the entry arrived
		next("c@2/1")
		time.Sleep(time.Second) // but a client that is always late must advance too
		next("d@2/0")
		n.set.Interest("", requestInbox, true) // the client has reconnected
		next("b@2/2")
	})
}

func TestUnacknowledgedEntriesAreSentAgain(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1")
		n.put("b=2")
		n.put("c=3")
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{AckPolicy: jsapi.AckExplicit, AckWait: time.Minute, MaxDeliver: 2}))
		n.pull("p", "9")
		first := n.expect("a@2/2", "b@3/1", "c@4/0")
		if !n.ack(first[0]) {
			t.Error("the acknowledgement has found no consumer")
		}
		n.purge(4)
		time.Sleep(time.Minute)
		again := n.expect("b@3/0")
		if string(again[0].Data) != "2" {
			t.Errorf("the second delivery has the value %q", again[0].Data)
		}
		time.Sleep(2 * time.Minute)
		n.expect()
	})
}

func TestEntryIsNotSentAgainWithoutPermission(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("secret=1")
		// Without values, a second delivery reads nothing from the store, which would refuse it too.
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{AckPolicy: jsapi.AckExplicit, AckWait: auditEvery / 4, HeadersOnly: true}))
		n.pull("p", "9")
		n.expect("secret@2/0")
		n.change(func() { n.denied = true })
		time.Sleep(auditEvery / 2) // the entry is overdue before an audit can end the consumer
		n.expect("permission_denied: denied")
	})
}

func TestMaxAckPendingCountsOnlyEntriesThatExist(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1")
		n.put("b=1")
		n.put("c=1")
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{AckPolicy: jsapi.AckExplicit, AckWait: time.Hour, MaxAckPending: 1}))
		n.pull("p", "9")
		n.ack(n.expect("a@2/2")[0])
		n.expect("b@3/1")
		time.Sleep(recheckIdleEvery)
		n.expect()
		n.purge(3)
		time.Sleep(recheckEvery)
		n.expect("c@4/0")
	})
}

func TestAcknowledgementIsNotForASuccessor(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1")
		config := jsapi.ConsumerConfig{AckPolicy: jsapi.AckExplicit}
		must.In(t).Get(n.create("p", config))
		n.pull("p", "1")
		old := n.expect("a@2/0")[0]
		must.OK(t, n.set.Delete(ID{Bucket: "b", Name: "p"}))
		must.In(t).Get(n.create("p", config))
		n.pull("p", "1")
		n.expect("a@2/0")
		if n.ack(old) {
			t.Error("the successor has taken the acknowledgement")
		}
	})
}

func TestInactiveConsumerEnds(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		id := ID{Bucket: "b", Name: "p"}
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{Inactive: time.Minute}))
		time.Sleep(time.Minute - time.Second)
		if n.set.Count("b") != 1 {
			t.Fatal("the consumer has ended early")
		}
		time.Sleep(2 * time.Second)
		refusal := n.set.Pull(id, fair.Sender{}, requestInbox, nil)
		if string(refusal) != string(statusDeleted) {
			t.Errorf("a later pull gets %q", refusal)
		}
		if n.set.Delete(id) == nil {
			t.Error("the deletion hides that a pull has missed the consumer")
		}
	})
}
