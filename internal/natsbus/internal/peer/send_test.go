package peer

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
)

// startRelayedPeers starts two nodes whose connections pass a relay. Their routes outlast any stall of a test.
func startRelayedPeers(t *testing.T, filter relay.Filter) (one, two *Bus, atTwo *sink, r *relay.Relay) {
	configs := peerConfigs(t, 7, 2)
	first, second := configs[1], configs[2]
	r = relay.StartFiltered(t, second.Listen, relay.Link{}, filter)
	first.Peers = map[uint64]Peer{2: {Name: second.Name, Address: r.Address}}
	second.Peers = map[uint64]Peer{1: {Name: first.Name}}
	first.ElectionTimeout, second.ElectionTimeout = time.Minute, time.Minute
	atTwo = &sink{}
	two = startPeer(t, second, atTwo)
	one = startPeer(t, first, &sink{})
	mustConnect(t, map[uint64]*Bus{1: one, 2: two})
	return one, two, atTwo, r
}

func hasBulkRoute(b *Bus, to uint64) bool { return b.takesBulk(subjectFrame + fmt.Sprint(to)) }

func sendAppends(t *testing.T, b *Bus, count int) {
	t.Helper()
	entry := &raftpb.Entry{Data: bytes.Repeat([]byte("bulk"), FrameGoalBytes/4)}
	for range count {
		if !b.Send(2, []*raftpb.Message{{Type: raftpb.MsgApp.Enum(), Entries: []*raftpb.Entry{entry}}}) {
			t.Fatal("an append was refused")
		}
	}
}

func TestSmallMessagesPassStalledAppends(t *testing.T) {
	var stalled atomic.Bool
	resumed := make(chan struct{})
	resume := sync.OnceFunc(func() { close(resumed) })
	defer resume()
	one, _, got, _ := startRelayedPeers(t, relay.Filter{Pass: func(_ *relay.Conn, _ relay.Direction, data []byte) bool {
		if bytes.Contains(data, []byte("bulkbulk")) {
			stalled.Store(true)
			<-resumed
		}
		return true
	}})
	mustEventually(t, "the route for appends", func() bool { return hasBulkRoute(one, 2) })
	const appends = 8
	sendAppends(t, one, appends)
	mustEventually(t, "the appends stall", stalled.Load)
	small := []raftpb.MessageType{raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgPreVote, raftpb.MsgVoteResp, raftpb.MsgReadIndexResp, raftpb.MsgBeat}
	for _, kind := range small {
		one.Send(2, []*raftpb.Message{{Type: kind.Enum()}})
	}
	mustEventually(t, "the small messages arrive", func() bool { return got.count(1) == len(small) })
	if link, _ := one.Link(2); link.SentBytes > SnapshotWindow*SnapshotChunkBytes+FrameGoalBytes {
		t.Errorf("%d bytes were sent without an acknowledgement", link.SentBytes)
	}
	resume()
	mustEventually(t, "the appends arrive", func() bool { return got.count(1) == len(small)+appends })
}

func TestAppendsReachAPeerWithoutBulkRoute(t *testing.T) {
	one, two, got, _ := startRelayedPeers(t, relay.Filter{})
	mustEventually(t, "the route for appends", func() bool { return hasBulkRoute(one, 2) })
	two.snap.Close() // releases up to 0.5.0 subscribe to no frames there
	mustEventually(t, "the subscription is gone", func() bool { return !hasBulkRoute(one, 2) })
	sendAppends(t, one, 8)
	mustEventually(t, "the appends arrive", func() bool { return got.count(1) == 8 })
}

func TestCallTimeoutFollowsTheRoundTrip(t *testing.T) {
	t.Parallel()
	const roundTrip = 1200 * time.Millisecond
	one, _, _, r := startRelayedPeers(t, relay.Filter{})
	r.SetLink(relay.Link{RoundTrip: roundTrip})
	mustEventually(t, "a late answer to a probe is measured", func() bool {
		return one.CallTimeout(2) >= one.cfg.timing().PeerCall()+2*roundTrip
	})
}

func TestSnapshotSurvivesAStalledSender(t *testing.T) {
	t.Parallel()
	one, two, _, _ := startRelayedPeers(t, relay.Filter{})
	mustEventually(t, "the route for snapshots", func() bool { return one.takesBulk(subjectSnapshot + "2") })
	one.snapshotIdle, two.snapshotIdle = 4*time.Second, 4*time.Second
	received := make(chan []byte, 1)
	two.HandleSnapshot(func(_ context.Context, _ uint64, _ []byte, r io.Reader) error {
		data, err := io.ReadAll(r)
		received <- data
		return err
	})
	want := randomBytes(3 * SnapshotChunkBytes)
	stall, resume := io.Pipe()
	time.AfterFunc(5*time.Second, func() { resume.Close() })
	const before = SnapshotChunkBytes + 9
	must.OK(t, one.SendSnapshot(testContext(t), 2, nil, io.MultiReader(bytes.NewReader(want[:before]), stall, bytes.NewReader(want[before:]))))
	if !bytes.Equal(first(t, received), want) {
		t.Error("the snapshot has changed")
	}
}

// On a simulated link, the window uses the bandwidth and lets pings through in time.
func TestSendWindow(t *testing.T) {
	const length = 2 * time.Minute
	scale := new(Config).timing()
	for _, roundTrip := range []time.Duration{time.Millisecond, 100 * time.Millisecond, 800 * time.Millisecond} {
		for _, mbit := range []time.Duration{3, 10, 100} {
			perChunk := time.Second * SnapshotChunkBytes / (mbit * relay.Mbit)
			w, start := sendWindow{horizon: scale.RouteQueue()}, time.Unix(1, 0)
			var now, busyUntil, slowest time.Duration
			var acks []time.Duration
			for now < length {
				for w.open(start.Add(now)) {
					w.sent++
					busyUntil = max(busyUntil, now) + perChunk
					acks = append(acks, busyUntil+roundTrip)
					slowest = max(slowest, busyUntil+roundTrip-now)
				}
				now, acks = acks[0], acks[1:]
				w.acknowledge(w.acked+1, start.Add(now))
			}
			if used := time.Duration(w.acked) * perChunk; used < length*9/10 || slowest >= scale.RoutePing() {
				t.Errorf("%d Mbit/s, round trip %v: the link was used for %v of %v, and a chunk took %v", mbit, roundTrip, used, length, slowest)
			}
		}
	}
}
