//go:build linux

package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/internal/testkit/network"
)

// Ports of every member that has an address of its own.
const (
	peerPort   = "7000"
	routePort  = "6222"
	clientPort = "4222"
)

// placesCount is one more than the nodes: a new one joins before another one leaves.
const placesCount = nodesCount + 1

// place is where a node can be: addresses and a disk. Another node takes it when the one
// that had it has gone.
type place struct {
	host                *network.Host // nil on the loopback interface
	disk                disk
	peer, route, client string // addresses of the buses
	leaf                string // for the hub
	etcd                string // of the gateway in the node
}

// dataDir is where a node keeps its data.
func (p *place) dataDir() string { return filepath.Join(p.disk.dir(), "data") }

// url is that of the client bus.
func (p *place) url() string { return "nats://" + p.client }

// empty removes everything from the disk.
func (p *place) empty() error {
	entries, err := os.ReadDir(p.disk.dir())
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(p.disk.dir(), e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// makePlaces gives every place a host of its own, or ports of the loopback interface.
func (c *cluster) makePlaces(newDisk func(dir string) (disk, error)) error {
	for i := range placesCount {
		name := fmt.Sprintf("place-%d", i+1)
		p := &place{}
		if c.net == nil {
			for _, address := range []*string{&p.peer, &p.route, &p.client, &p.leaf, &p.etcd} {
				var err error
				if *address, err = c.freeAddress(); err != nil {
					return err
				}
			}
		} else {
			var err error
			if p.host, err = c.net.Add(name); err != nil {
				return err
			}
			p.peer = net.JoinHostPort(p.host.Address, peerPort)
			p.route = net.JoinHostPort(p.host.Address, routePort)
			p.client = net.JoinHostPort(p.host.Address, clientPort)
			p.leaf = net.JoinHostPort(p.host.Address, leafPort)
			p.etcd = net.JoinHostPort(p.host.Address, "2379")
		}
		var err error
		if p.disk, err = newDisk(filepath.Join(c.dir, name)); err != nil {
			return err
		}
		c.places = append(c.places, p)
	}
	return nil
}

// free is the place that no node has.
func (c *cluster) free() (*place, error) {
	nodes := c.present()
	for _, p := range c.places {
		if !slices.ContainsFunc(nodes, func(n *node) bool { return n.place == p }) {
			return p, nil
		}
	}
	return nil, errors.New("every place has a node")
}

// of lists something of places.
func of(places []*place, what func(*place) string) (all []string) {
	for _, p := range places {
		all = append(all, what(p))
	}
	return all
}
