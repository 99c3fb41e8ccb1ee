package consumer

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

const heartbeatEvery = 5 * time.Second

// watch subscribes, and creates an ordered consumer as the clients' Watch does. A start sequence of 0
// asks for the last value of each key.
func (n *fakeNode) watch(start int64) (*jsapi.ConsumerInfo, error) {
	config := jsapi.ConsumerConfig{DeliverSubject: watchInbox, DeliverPolicy: jsapi.DeliverLastPerSubject, FlowControl: true, Heartbeat: heartbeatEvery, MaxDeliver: 1}
	if start > 0 {
		config.DeliverPolicy, config.StartSequence = jsapi.DeliverFromSequence, start
	}
	n.set.Interest("", watchInbox, true)
	return n.create("watch", config)
}

func TestWatchSendsLastValuesAndThenChanges(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=old")
		n.put("a=1", "b=1")
		n.put("c=1")
		info := must.In(t).Get(n.watch(0))
		if info.Pending != 3 {
			t.Errorf("%d entries are pending, want 3", info.Pending)
		}
		n.expect("a@3/2", "b@3/1", "c@4/0")
		n.put("a=2")
		sent := n.expect("a@5/0")
		if string(sent[0].Data) != "2" || sent[0].Inbox != watchInbox {
			t.Errorf("the change is %+v", sent[0])
		}

		n.set.Interest("", watchInbox, false)
		n.put("a=3")
		n.expect()
		if n.set.Count("b") != 0 {
			t.Error("the watch has outlived its subscription")
		}
	})
}

func TestInitialValuesAreOfOneRevision(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1", "b=1", "c=1")
		n.afterRead = func() { n.put("c=2") }
		must.In(t).Get(n.watch(0))
		n.expect("a@2/2", "b@2/1", "c@2/0", "c@3/0")
	})
}

func TestStalledWatchCatchesUpFromTheStore(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		large := strings.Repeat("x", flowBytes)
		n.put("a="+large, "b="+large)
		must.In(t).Get(n.watch(0))
		request := n.expect("a@2/1", "FlowControl Request", "b@2/0")[1]
		n.put("c=" + large[:fakeWindowBytes])
		n.put("c=1")
		n.expect()

		n.set.FlowControl("", string(request.Reply)+"0")
		n.expect()
		n.set.FlowControl("", string(request.Reply))
		n.expect("FlowControl Request", "c@3/1", "c@4/0")
		if n.set.Stats.Replays.Load() != 1 {
			t.Error("the watch has not fallen out of the window")
		}
	})
}

func TestResumedWatchRepeatsOnlyWhatItsClientMayLack(t *testing.T) {
	for start, want := range map[int64][]string{
		3: {"b@3/2", "c@3/1", "d@4/0"}, // revision 2 has one change, which the client has seen
		4: {"c@3/1", "d@4/0"},          // it may have seen only the first change of revision 3
		5: nil,
	} {
		withNode(t, func(t *testing.T, n *fakeNode) {
			n.put("a=1")
			n.put("b=1", "c=1")
			n.put("d=1")
			must.In(t).Get(n.watch(start))
			n.expect(want...)
		})
	}
}

// A client that drops entries resumes at the same revision, so it gets past a large one only if it drops none.
func TestRepeatedRevisionIsSentInSmallSteps(t *testing.T) {
	const keys = 1200
	for name, c := range map[string]struct {
		start int64
		want  []int // the numbers of entries that arrive before each answer to flow control
	}{
		"sent for the first time": {start: 2, want: []int{keys}},
		"repeated":                {start: 3, want: []int{512, 256, 256, keys - 1 - 1024}}, // the client has seen the first entry
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *fakeNode) {
				var pairs []string
				for i := range keys {
					pairs = append(pairs, fmt.Sprintf("k%d=1", i))
				}
				n.put(pairs...)
				must.In(t).Get(n.watch(c.start))
				var steps []int
				for entries, request := n.takeEntries(); entries > 0; entries, request = n.takeEntries() {
					steps = append(steps, entries)
					n.set.FlowControl("", request)
				}
				must.DeepEqual(t, steps, c.want)
			})
		})
	}
}

// takeEntries returns the number of entries since its last call, and the reply subject of the last flow control request among them.
func (n *fakeNode) takeEntries() (entries int, request string) {
	synctest.Wait()
	n.change(func() {
		for _, m := range n.sent {
			if m.Subject == "" {
				request = string(m.Reply)
			} else {
				entries++
			}
		}
		n.sent = nil
	})
	return entries, request
}

func TestWatchOfAnotherStoreStaysRefused(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		for range 3 { // the store reaches the client's revision between the attempts
			_, err := n.watch(3)
			if !jsapi.ErrorOf(err).Has(jsapi.ConsumerInvalid) {
				t.Fatalf("at revision %d: %v", n.revision, err)
			}
			n.put("a=1")
		}
	})
}

func TestWatchEndsWithItsPermissionOrBucket(t *testing.T) {
	for name, end := range map[string]func(*fakeNode){
		"revoked":           func(n *fakeNode) { n.denied = true },
		"bucket made again": func(n *fakeNode) { n.bucketID++ },
	} {
		t.Run(name+", then a write", func(t *testing.T) {
			withNode(t, func(t *testing.T, n *fakeNode) {
				must.In(t).Get(n.watch(0))
				n.change(func() { end(n) })
				n.put("secret=1")
				n.expect("reset")
			})
		})
		t.Run(name+" while idle", func(t *testing.T) {
			withNode(t, func(t *testing.T, n *fakeNode) {
				must.In(t).Get(n.watch(0))
				n.change(func() { end(n) })
				time.Sleep(auditEvery)
				n.expect("reset")
			})
		})
	}
}

func TestNodeWithoutLeaderSendsNoHeartbeats(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		must.In(t).Get(n.watch(0))
		time.Sleep(heartbeatEvery)
		n.expect("Idle Heartbeat")
		n.change(func() { n.cutOff = true })
		time.Sleep(3 * heartbeatEvery)
		n.expect()
	})
}

// Clients would pass a status to the application as an empty message.
func TestDeletedPushConsumerSendsNoStatus(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.put("a=1")
		n.set.Interest("", watchInbox, true)
		must.In(t).Get(n.create("p", jsapi.ConsumerConfig{DeliverSubject: watchInbox}))
		n.expect("a@2/0")
		must.OK(t, n.set.Delete(ID{Bucket: "b", Name: "p"}))
		n.expect()
	})
}

// A page that flow control interrupts is dropped and read again, so a watch asks only for what it may send.
func TestSlowWatchReadsEachEntryOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		const entries = 200
		n.pageSize = 20
		for i := range entries {
			n.put(fmt.Sprintf("%03d=%s", i, strings.Repeat("v", flowBytes/30)))
		}
		must.In(t).Get(n.watch(0))
		for delivered := 0; delivered < entries; {
			synctest.Wait()
			sent := n.sent
			n.change(func() { n.sent = nil })
			must.Equal(t, len(sent) > 0, true)
			for _, m := range sent {
				if m.Subject == "" {
					n.set.FlowControl("", string(m.Reply))
					continue
				}
				must.Equal(t, m.Subject, fmt.Sprintf("$KV.b.%03d", delivered))
				delivered++
			}
		}
		synctest.Wait()
		must.Equal(t, n.entriesRead, entries)
	})
}
