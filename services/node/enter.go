package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/badgerstore"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/libs/svc"
)

// contactTimeout is how long a node looks for a cluster that it is to join.
const contactTimeout = 30 * time.Second

// contact asks a client port of the cluster which nodes belong to it.
func (s *seat) contact(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	join := svc.RedactURLs(s.cfg.Join)
	c, err := s.connect(ctx)
	if err != nil {
		return fmt.Errorf("--join %s: %w", join, err)
	}
	defer c.Close()
	status, err := c.Status(ctx)
	if err != nil {
		return fmt.Errorf("--join %s: the cluster does not tell its members: %w", join, err)
	}
	token := c.Conn().ConnectedClusterName()
	if s.cfg.Token != "" && s.cfg.Token != token {
		return fmt.Errorf("--join %s is of the cluster %q, --cluster-token says %q", join, token, s.cfg.Token)
	}
	s.token, s.ClusterID = token, status.ClusterId
	known := &command.Roster{}
	for _, m := range status.Members {
		known.Members = append(known.Members, &command.Member{Id: m.Id, Name: m.Name, PeerAddress: m.PeerAddress})
		if !m.Learner {
			known.Voters = append(known.Voters, m.Id)
		}
	}
	s.known.Store(known)
	return nil
}

// connect logs in only if it must.
func (s *seat) connect(ctx context.Context) (*client.Client, error) {
	var secure []nats.Option
	if s.cfg.Certs != nil {
		secure = append(secure, nats.Secure(s.cfg.Certs.ClientConfig()))
	}
	c, err := client.Connect(ctx, s.cfg.Join, client.NATS(secure...))
	if kind := api.KindOf(err); kind != api.KindUnauthenticated && kind != api.KindLoginFailed {
		return c, err
	}
	return client.Connect(ctx, s.cfg.Join, client.NATS(append(secure, nats.Token(api.SecretToken(auth.System, s.cfg.Secret)))...))
}

// enter has a node without data join a cluster that is there, and makes its data
// directory once it is a member. Whoever answers tells the members.
func (s *seat) enter(ctx context.Context) error {
	if found, m := badgerstore.Inspect(s.cfg.DataDir); m.State != "" && !s.removed {
		return fmt.Errorf("%w: %s is of node %q, and no member of the cluster in --peers: use an empty directory", badgerstore.ErrOtherNode, s.cfg.DataDir, found.Name)
	}
	if s.cfg.Join != "" {
		if err := s.contact(ctx); err != nil {
			return err
		}
	}
	e := &entrant{seat: s, incarnation: newIncarnation()}
	s.NodeID = entrantID(s.Name, e.incarnation)
	var err error
	if e.peers, err = startPeers(ctx, s, nobody{}); err != nil {
		return err
	}
	defer e.peers.Close()
	m, err := e.ask(ctx)
	if err != nil {
		return err
	}
	m = s.membership(m)
	if s.cfg.Replaces != "" {
		m.Replaces = roster.Named(s.roster(), s.cfg.Replaces).GetId()
		if m.Replaces == 0 {
			s.cfg.Logger.Warn("no member has the name of --replaces: this node joins, and nobody is removed", "replaces", s.cfg.Replaces)
		}
	}
	err = badgerstore.Create(s.cfg.DataDir, s.Identity, m)
	if errors.Is(err, store.ErrCorrupt) {
		err = badgerstore.Replace(s.store(), m)
	}
	s.admitted = err == nil
	return err
}
