//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/torture/internal/features"
	"github.com/kvorum/kvorum/tools/torture/internal/longlived"
)

// soakUser is the name, password and role of the long-lived clients.
const soakUser = "app"

// The history of the hot key within the retention is about as large as a node's heap.
const (
	hotKeyBytes    = 400_000
	hotKeyInterval = 150 * time.Millisecond
	churnBytes     = 100
	churnInterval  = 50 * time.Millisecond
)

// startClients enables authentication, and starts the backup and all clients.
func (s *soak) startClients(ctx context.Context) error {
	if err := s.c.enableUsers(ctx); err != nil {
		return err
	}
	cost := bcrypt.DefaultCost
	if s.race { // otherwise a login takes seconds, and tokens last only ten
		cost = bcrypt.MinCost
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(soakUser), cost)
	if err != nil {
		return err
	}
	_, err = s.c.admin.ChangeUsers(ctx, client.AddUser(&client.Login{Name: soakUser, PasswordHash: hash}), client.AddRole(soakUser),
		client.GrantSpan(soakUser, client.MayReadWrite, client.Prefix(longlived.Prefix)), client.GrantRole(soakUser, soakUser))
	if err != nil {
		return err
	}
	if err := s.c.startFeatures(ctx); err != nil {
		return err
	}
	s.watchBucket()
	for _, way := range []struct {
		name, lock string
		endpoints  []string
	}{{"nats", "nats", nil}, {"gateway", "etcd", s.c.etcd}, {"etcd-in-nodes", "etcd", s.c.nodeEndpoints()}} {
		certificate, err := s.dial(ctx, way.endpoints, soakUser, "")
		if err != nil {
			return err
		}
		password, err := s.dial(ctx, way.endpoints, "", soakUser)
		if err != nil {
			return err
		}
		// A sequence has the name of its reader.
		s.clients.Sequence(way.name+"-certificate", password, certificate, churnBytes, churnInterval)
		s.clients.Sequence(way.name+"-password", certificate, password, churnBytes, churnInterval)
		s.clients.Contend(way.name+"-certificate", certificate, way.lock)
		s.clients.Contend(way.name+"-password", password, way.lock)
		if way.endpoints == nil {
			s.clients.Sequence("hot-key", certificate, password, hotKeyBytes, hotKeyInterval)
		}
	}
	for i := range featureClients {
		w := features.Worker{Client: s.c.admin, Rand: rand.New(rand.NewPCG(s.seed, uint64(600+i)))}
		s.clients.Repeat(fmt.Sprint("features ", i+1), 2*churnInterval, func(ctx context.Context) error {
			err := w.Step(ctx)
			if errors.Is(err, features.ErrUnexpected) {
				s.fail("feature client %d: %v", i+1, err)
			}
			return err
		})
	}
	s.clients.Repeat("short connection", 500*time.Millisecond, s.shortConnection)
	return nil
}

// dial connects with a certificate or as a user with a password, until ctx ends: to endpoints
// of etcd's API, or without any over NATS.
func (s *soak) dial(ctx context.Context, endpoints []string, certificate, user string) (longlived.Client, error) {
	config := s.pki.ClientConfig(certificate)
	if endpoints != nil {
		return longlived.Etcd(ctx, endpoints, config, user, user)
	}
	c, err := client.Connect(ctx, s.c.urls(), client.NATS(nats.Secure(config), nats.UserInfo(user, user)))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, c.Close)
	return longlived.Native(c), nil
}

// shortConnection connects and leaves a key behind that expires.
func (s *soak) shortConnection(ctx context.Context) error {
	c, err := s.c.connect(ctx, s.c.urls())
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Put(ctx, fmt.Sprint(longlived.Prefix, "expiring/", time.Now().UnixNano()), nil, client.WithTTL(2*time.Second))
	return err
}
