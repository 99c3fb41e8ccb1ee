//go:build linux

package main

import (
	"time"

	"github.com/kvorum/kvorum/internal/testkit/network"
)

// slowKinds make the leader, a follower or all nodes slow. Each lasts until every node has served
// every kind of request, so no other fault may come beside it.
func slowKinds() (all []kind) {
	for _, cause := range []struct {
		name   string
		needs  int
		inject func(*fault, []*node) error
	}{
		{"delay", needsRelay, (*fault).delayLinks},
		{"loss", needsRelay, (*fault).losePackets},
		{"narrow", needsRelay, (*fault).narrowLinks},
		{"slow-sync", needsPower, (*fault).delaySyncs},
	} {
		for _, target := range []struct {
			name  string
			nodes func(*fault) []*node
		}{
			{"leader", func(f *fault) []*node { return []*node{f.leader()} }},
			{"follower", func(f *fault) []*node { return []*node{f.follower()} }},
			{"all", func(f *fault) []*node { return f.c.present() }},
		} {
			strike := func(f *fault) error {
				slow := target.nodes(f)
				if err := cause.inject(f, slow); err != nil {
					return err
				}
				f.hold(3*time.Second, 12*time.Second) // what was granted or confirmed before the fault runs out
				return f.requireService()
			}
			all = append(all, kind{name: cause.name + "-" + target.name, needs: cause.needs, alone: true, strike: strike})
		}
	}
	return all
}

// between draws a number from least to most.
func (f *fault) between(least, most int) int { return least + f.rng.IntN(most-least+1) }

func (f *fault) delayLinks(nodes []*node) error {
	roundTrip := time.Duration(f.between(250, 800)) * time.Millisecond
	f.note("a round trip of %v", roundTrip)
	return f.shape(nodes, network.Link{RoundTrip: roundTrip})
}

func (f *fault) losePackets(nodes []*node) error {
	percent := f.between(2, 10)
	f.note("%d%% loss", percent)
	return f.shape(nodes, network.Link{RoundTrip: 2 * time.Millisecond, LossPercent: percent})
}

func (f *fault) narrowLinks(nodes []*node) error {
	mbit := f.between(5, 20)
	f.note("%d Mbit/s", mbit)
	return f.shape(nodes, network.Link{RoundTrip: 10 * time.Millisecond, BytesPerSecond: mbit * network.Mbit})
}

// shape sets the links from some nodes to all other nodes and the fan-outs. Clients stay near all nodes.
func (f *fault) shape(nodes []*node, link network.Link) error {
	for _, n := range nodes {
		for _, other := range f.c.net.Hosts {
			if other == n.host {
				continue
			}
			if err := f.c.net.Shape(n.host, other, link); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *fault) delaySyncs(nodes []*node) error {
	delay := time.Duration(f.between(400, 2000)) * time.Millisecond
	f.note("syncs of %v", delay)
	for _, n := range nodes {
		n.disk.slow(0, delay)
	}
	return nil
}
