package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// members are those with the ids, as the configs have them.
func members(configs map[uint64]Config, ids ...uint64) map[uint64]Peer {
	some := map[uint64]Peer{}
	for _, id := range ids {
		some[id] = Peer{Name: configs[id].Name, Address: configs[id].Listen}
	}
	return some
}

// setMembers tells each bus the members and who was removed.
func setMembers(t *testing.T, buses map[uint64]*Bus, to map[uint64]Peer, removed ...uint64) {
	t.Helper()
	for id, b := range buses {
		if err := b.SetMembers(to, removed); err != nil {
			t.Fatalf("node %d: %v", id, err)
		}
	}
}

// connections are the ids of a server's connections to another.
func connections(t *testing.T, b *Bus, name string) (ids []uint64) {
	t.Helper()
	all, err := b.server.NATS.Routez(nil)
	must.OK(t, err)
	for _, r := range all.Routes {
		if r.RemoteName == name {
			ids = append(ids, r.Rid)
		}
	}
	slices.Sort(ids)
	return ids
}

// converse has each node send numbered messages to each other one, until stop is called.
// That fails the test unless all came once and in order.
func converse(t *testing.T, buses map[uint64]*Bus, sinks map[uint64]*sink) (stop func()) {
	const underWay = 500
	end := make(chan struct{})
	var wg sync.WaitGroup
	for from, b := range buses {
		for to := range buses {
			if from == to {
				continue
			}
			before := sinks[to].count(from)
			wg.Go(func() {
				sent := 0
				arrived := func(all int) bool { return sinks[to].count(from)-before >= all }
				for more := true; more; sent++ {
					select {
					case <-end:
						more = false
					default:
					}
					if !b.Send(to, []*raftpb.Message{raftMessage(uint64(sent))}) {
						t.Errorf("message %d from %d to %d did not fit", sent, from, to)
						return
					}
					eventually(func() bool { return arrived(sent - underWay) })
				}
				if !eventually(func() bool { return arrived(sent) }) {
					t.Errorf("%d of %d messages came from %d to %d", sinks[to].count(from)-before, sent, from, to)
				}
				sinks[to].mu.Lock()
				defer sinks[to].mu.Unlock()
				for i, index := range sinks[to].indexes[from][before:] {
					if index != uint64(i) {
						t.Errorf("message %d from %d to %d came in place %d", index, from, to, i)
						return
					}
				}
			})
		}
	}
	return func() { close(end); wg.Wait() }
}

// Members come, move to another address and go. Those that stay keep their connections,
// and no message between them is lost.
func TestMembersChange(t *testing.T) {
	t.Parallel()
	configs := peerConfigs(t, 7, 5)
	buses, sinks := map[uint64]*Bus{}, map[uint64]*sink{}
	start := func(id uint64, of map[uint64]Peer) {
		cfg := configs[id]
		cfg.Peers, sinks[id] = of, &sink{}
		buses[id] = startPeer(t, cfg, sinks[id])
	}
	for id := uint64(1); id <= 3; id++ {
		start(id, members(configs, 1, 2, 3))
	}
	mustConnect(t, buses)
	mustEventually(t, "all accounts are connected", func() bool { return len(connections(t, buses[1], configs[2].Name)) == 3 })
	kept, peer := connections(t, buses[1], configs[2].Name), buses[1].peer(2)
	stop := converse(t, maps.Clone(buses), maps.Clone(sinks))

	four, five := members(configs, 1, 2, 3, 4), members(configs, 1, 2, 3, 4, 5)
	start(4, four)
	setMembers(t, buses, four)
	mustConnect(t, buses)
	start(5, five)
	setMembers(t, buses, five)
	mustConnect(t, buses)

	buses[4].Close()
	moved := configs[4]
	moved.Listen = harness.FreePorts(t, 1)[0]
	configs[4] = moved
	five = members(configs, 1, 2, 3, 4, 5)
	start(4, map[uint64]Peer{4: five[4]}) // it waits to be called
	for id := range five {
		if id != 4 {
			setMembers(t, map[uint64]*Bus{id: buses[id]}, five)
		}
	}
	mustConnect(t, map[uint64]*Bus{1: buses[1], 2: buses[2], 3: buses[3], 5: buses[5]})
	for id, b := range buses {
		mustEventually(t, "the new address is called", func() bool {
			return id == 4 || b.Send(4, []*raftpb.Message{raftMessage(0)}) && sinks[4].count(id) > 0
		})
	}

	for _, gone := range []uint64{4, 5} {
		buses[gone].Close()
		delete(buses, gone)
	}
	setMembers(t, buses, members(configs, 1, 2, 3), 4, 5)
	stop()
	if now := connections(t, buses[1], configs[2].Name); !slices.Equal(now, kept) {
		t.Errorf("connections %v became %v", kept, now)
	}
	if buses[1].peer(2) != peer {
		t.Error("what waits for a member that stays is dropped")
	}
}

// A removed node is called no more, and told when it calls. Whatever it sends is dropped.
func TestRemovedNodeIsTold(t *testing.T) {
	buses, sinks := startPeers(t, 3)
	stay := map[uint64]*Bus{1: buses[1], 2: buses[2]}
	buses[1].HandleSnapshot(func(context.Context, uint64, []byte, io.Reader) error { return nil })
	left := maps.Clone(buses[1].cfg.Peers)
	delete(left, 3)
	setMembers(t, stay, left, 3)
	if got := testkit.Called(t, buses[1].server.NATS); !slices.Equal(got, []string{left[2].Address}) {
		t.Errorf("node 1 calls %v", got)
	}
	first(t, buses[3].Removed())
	if buses[1].Send(3, []*raftpb.Message{raftMessage(1)}) || buses[1].Reachable(3) {
		t.Error("the removed node still counts")
	}
	if _, err := buses[1].Forward(testContext(t), 3, "kv.put.x", nil, nil); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("a request to the removed node: %v", err)
	}
	mustEventually(t, "its messages are dropped", func() bool {
		buses[3].Send(1, []*raftpb.Message{raftMessage(1)})
		return buses[1].Dropped() > 0
	})
	if n := sinks[1].count(3); n > 0 {
		t.Errorf("%d of its messages were taken", n)
	}
	mustEventually(t, "its snapshot is refused", func() bool {
		err := buses[3].SendSnapshot(testContext(t), 1, nil, strings.NewReader("x"))
		return err != nil && strings.Contains(err.Error(), "was removed")
	})
	for id, b := range stay {
		select {
		case <-b.Removed():
			t.Errorf("node %d was told that it was removed", id)
		default:
		}
	}
}

// A node is told of its removal before the others close their connections to it: it need
// not call them.
func TestRemovedNodeIsToldAtOnce(t *testing.T) {
	t.Parallel()
	configs := peerConfigs(t, 7, 3)
	buses, heard := map[uint64]*Bus{}, &sink{}
	for id, cfg := range configs {
		cfg.Peers = members(configs, 1, 2, 3)
		if id == 3 {
			cfg.Peers = members(configs, 3) // it waits to be called
		}
		buses[id] = startPeer(t, cfg, heard)
	}
	stay := map[uint64]*Bus{1: buses[1], 2: buses[2]}
	for id, b := range stay {
		mustEventually(t, "it hears the others", func() bool { return b.Send(3, []*raftpb.Message{raftMessage(0)}) && heard.count(id) > 0 })
	}
	setMembers(t, stay, members(configs, 1, 2), 3)
	first(t, buses[3].Removed())
}

// A node hears one that it does not know to be a member yet, and answers it.
func TestUnknownMemberIsHeard(t *testing.T) {
	configs := peerConfigs(t, 7, 2)
	old := configs[1]
	old.Peers = members(configs, 1)
	sinks := map[uint64]*sink{1: {}, 2: {}}
	one, two := startPeer(t, old, sinks[1]), startPeer(t, configs[2], sinks[2])
	mustEventually(t, "the new node reaches the old one", func() bool { return two.Reachable(1) })
	if one.Send(2, []*raftpb.Message{raftMessage(1)}) {
		t.Error("a node that nobody has heard of takes messages")
	}
	two.Send(1, []*raftpb.Message{raftMessage(1)})
	mustEventually(t, "it is heard", func() bool { return sinks[1].count(2) == 1 })
	if !one.Send(2, []*raftpb.Message{raftMessage(1)}) {
		t.Error("it cannot be answered")
	}
	mustEventually(t, "the answer", func() bool { return sinks[2].count(1) == 1 })
	one.HandleSnapshot(func(_ context.Context, _ uint64, _ []byte, r io.Reader) error {
		_, err := io.ReadAll(r)
		return err
	})
	if err := two.SendSnapshot(testContext(t), 1, nil, bytes.NewReader([]byte("x"))); err != nil {
		t.Errorf("its snapshot: %v", err)
	}
	stop := converse(t, map[uint64]*Bus{1: one, 2: two}, sinks)
	setMembers(t, map[uint64]*Bus{1: one}, members(configs, 1, 2))
	stop()
}

func TestMembersThatCannotBe(t *testing.T) {
	buses, sinks := startPeers(t, 2)
	wrong := map[uint64]Peer{3: {Name: "node-3", Address: "nowhere"}}
	if err := buses[1].SetMembers(wrong, []uint64{2}); err == nil || !strings.Contains(err.Error(), `"nowhere"`) {
		t.Errorf("got %v, want an error that names the address", err)
	}
	converse(t, buses, sinks)()
	buses[1].Close()
	if err := buses[1].SetMembers(buses[1].cfg.Peers, nil); !errors.Is(err, errClosed) {
		t.Errorf("on a closed bus: %v", err)
	}
}
