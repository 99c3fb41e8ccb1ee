//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/tools/torture/internal/pki"
)

// soakNodeFlags scale the lifetimes that have a flag; package scale has the others.
var soakNodeFlags = []string{
	"--auth-token-ttl", "10s", "--auto-compaction-retention", "30s", "--scrub-interval", "30s", "--log-retain-bytes", "8388608",
}

// A connection outlives its certificate before a CA rotation closes it.
const (
	certificateLifetime = 45 * time.Second
	renewalInterval     = 3 * time.Second
	renewalsPerCA       = 25
)

// baseIntervalMax bounds the events that the final restore replays, most of all those of the hot key.
const baseIntervalMax = 4 * time.Minute

// configure creates the cluster with TLS, metrics and scaled lifetimes, without starting it.
func (s *soak) configure() (err error) {
	if s.c, err = s.cluster(); err != nil {
		return err
	}
	c := s.c
	c.fail, c.say = s.fail, say
	hosts := []string{"127.0.0.1"}
	for _, p := range c.places {
		if p.host != nil {
			hosts = append(hosts, p.host.Address)
		}
	}
	s.pki, err = pki.New(filepath.Join(s.dir, "certs"), certificateLifetime,
		authority.Request{Kind: certs.Node, Name: "node", Hosts: hosts}, authority.Request{Kind: certs.Gateway, Name: "gateway", Hosts: hosts},
		authority.Request{Kind: certs.User, Name: rootName}, authority.Request{Kind: certs.User, Name: soakUser})
	if err != nil {
		return err
	}
	c.login = []nats.Option{nats.Secure(s.pki.ClientConfig(rootName))}
	for _, n := range c.present() {
		flags := []string{"--audit-log", filepath.Join(s.dir, n.Name()+".audit")}
		if err := s.add(n.member, n.host, n.dataDir(), slices.Concat(flags, soakNodeFlags, s.pki.Flags("node"))); err != nil {
			return err
		}
	}
	for i, f := range c.fanouts {
		var h *network.Host
		if c.net != nil {
			h = c.net.Hosts[placesCount+i]
		}
		if err := s.add(f, h, "", s.pki.Flags("node")); err != nil {
			return err
		}
	}
	for _, g := range c.gateways {
		if err := s.add(g, nil, "", append(s.pki.Flags("gateway"), "--nats-ca-file", s.pki.Bundle())); err != nil {
			return err
		}
	}
	flags, err := s.startBucket()
	if err != nil {
		return err
	}
	c.addBackup(slices.Concat(flags, s.pki.Flags(rootName), []string{"--base-every", min(s.time*2/5, baseIntervalMax).String()})...)
	s.monitored = append(s.monitored, &monitored{child: c.backup})
	return s.choose(soakKinds())
}

// add gives a service more flags and a memory limit, and has its resources sampled.
func (s *soak) add(m member, h *network.Host, dataDir string, flags []string) error {
	metrics, err := s.address(h, "9100")
	if err != nil {
		return err
	}
	p := m.(*child)
	p.Args = slices.Concat(p.Args, flags, []string{"--metrics-listen", metrics})
	p.env = slices.Concat(p.env, []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", goMemoryLimitMiB)})
	s.monitored = append(s.monitored, &monitored{child: p, metrics: "http://" + metrics + "/metrics", dataDir: dataDir})
	return nil
}

// address is a port of the host, or without a host a free one on the loopback interface.
func (s *soak) address(h *network.Host, port string) (string, error) {
	if h == nil {
		return s.c.freeAddress()
	}
	return net.JoinHostPort(h.Address, port), nil
}

// renewal returns a function that renews the certificates or takes a step of a CA rotation.
func (s *soak) renewal() func(context.Context) error {
	step := 0
	return func(context.Context) error {
		step = (step + 1) % renewalsPerCA
		switch step {
		case renewalsPerCA - 2:
			return s.pki.AddCA()
		case 0:
			s.rotations++
			say("  removing the old CA")
			return s.pki.RemoveOldCA()
		}
		return s.pki.Renew()
	}
}
