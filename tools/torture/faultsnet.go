//go:build linux

package main

import (
	"errors"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/network"
)

// holdCut lets a partition last: shorter or longer than what notices it.
func (f *fault) holdCut() { f.hold(time.Second, 9*time.Second) }

// dropRule has the arguments of Network.Drop.
type dropRule struct {
	at         *network.Host
	from, port string
}

// partition applies rules for a while.
func (f *fault) partition(rules ...dropRule) error {
	for _, r := range rules {
		if err := f.c.net.Drop(r.at, r.from, r.port); err != nil {
			return err
		}
	}
	f.holdCut()
	return f.c.net.Heal()
}

// partitionOthers applies rules for every host but that of a node.
func (f *fault) partitionOthers(n *node, rules func(other *network.Host) []dropRule) error {
	var all []dropRule
	for _, h := range f.c.net.Hosts {
		if h != n.host {
			all = append(all, rules(h)...)
		}
	}
	return f.partition(all...)
}

// isolate cuts a node off all other members, in both directions. Clients still
// reach it, so that those that know no other node are on its side.
func (f *fault) isolate(n *node) error {
	return f.partitionOthers(n, func(h *network.Host) []dropRule { return []dropRule{{n.host, h.Address, ""}, {h, n.host.Address, ""}} })
}

// deaf makes the leader hear nothing of the other members, which hear it.
func (f *fault) deaf() error {
	n := f.leader()
	return f.partitionOthers(n, func(h *network.Host) []dropRule { return []dropRule{{n.host, h.Address, ""}} })
}

// mute makes the other members hear nothing of the leader, which hears them.
func (f *fault) mute() error {
	n := f.leader()
	return f.partitionOthers(n, func(h *network.Host) []dropRule { return []dropRule{{h, n.host.Address, ""}} })
}

// cutBus takes one bus of a node away: that of the peers, or the routes between
// the servers that clients are on.
func (f *fault) cutBus(port string) error {
	n := f.anyNode()
	if f.rng.IntN(2) == 0 {
		n = f.leader()
	}
	f.note("%s", n.Name())
	return f.partitionOthers(n, func(h *network.Host) []dropRule { return []dropRule{{n.host, h.Address, port}} })
}

// cutLink cuts two nodes off each other; both still reach the third.
func (f *fault) cutLink() error {
	nodes := f.c.present()
	i := f.rng.IntN(len(nodes))
	a, b := nodes[i], nodes[(i+1)%len(nodes)]
	f.note("%s %s", a.Name(), b.Name())
	return f.partition(dropRule{a.host, b.host.Address, ""}, dropRule{b.host, a.host.Address, ""})
}

// cutClients cuts a node off all clients.
func (f *fault) cutClients() error {
	return f.partition(dropRule{f.leader().host, network.ClientsAddress, ""})
}

// cutFanouts cuts a fan-out off all nodes in one direction: its batches may still arrive, but it gets no polls.
func (f *fault) cutFanouts() error {
	h := f.c.net.Hosts[placesCount+f.rng.IntN(fanoutsCount)]
	f.note("%s", h.Name)
	var rules []dropRule
	for _, n := range f.c.present() {
		rules = append(rules, dropRule{h, n.host.Address, ""})
	}
	return f.partition(rules...)
}

// loseBatches breaks the routes between the only running fan-out and the followers, several times and so briefly that their
// streams continue afterwards, with a gap. With a second fan-out, the nodes would open new streams instead.
// In the end it kills that fan-out, so that every node opens a new stream, whichever fan-out it followed before.
func (f *fault) loseBatches() error {
	spare, from, leader := f.c.fanouts[1], f.c.net.Hosts[placesCount], f.leader()
	spare.Kill()
	for range 3 {
		f.hold(2*time.Second, 3*time.Second)
		for _, n := range f.c.present() {
			if n == leader {
				continue
			}
			if err := errors.Join(f.c.net.Reset(n.host, from.Address), f.c.net.Reset(from, n.host.Address)); err != nil {
				return err
			}
		}
		f.hold(time.Second, 2*time.Second)
		if err := f.c.net.Heal(); err != nil {
			return err
		}
	}
	if err := spare.Start(); err != nil {
		return err
	}
	only := f.c.fanouts[0]
	only.Kill()
	f.hold(3*time.Second, 4*time.Second)
	return only.Start()
}
