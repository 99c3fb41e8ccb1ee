package processcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// ElectCommand returns kvorum elect.
func ElectCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	ttl := fs.Duration("ttl", client.DefaultSessionTTL, "how long the leadership lasts after this process dies")
	follow := fs.Bool("follow", false, "without VALUE: print every change of the leader or its value until interrupted")
	return &subcommand.Command{
		Name: "elect", Args: "NAME [VALUE]", Summary: "campaign in an election, or show its leader", Least: 1, Most: 2, Flags: fs,
		Example: "kvorum elect /leader server-3\n" +
			"kvorum elect --follow /leader",
		Details: "With VALUE, waits through outages until it wins the election NAME, prints its fencing token, and leads until it is\n" +
			"interrupted (exit code 0) or loses the leadership (exit code 1). Revoking its lease also ends the wait, with 1.\n" +
			"Without VALUE, prints the leader's fencing token and value. Exit code 3 if there is no leader.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			switch {
			case len(args) == 2 && *follow:
				return subcommand.Usagef("--follow cannot be used with VALUE")
			case len(args) == 2:
				return lead(s, ctx, args[0], []byte(args[1]), *ttl)
			}
			if err := subcommand.RefuseFlags(fs, "elect without VALUE", "ttl"); err != nil {
				return err
			}
			if *follow {
				return observe(s, ctx, args[0])
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			l, err := c.Leader(ctx, args[0])
			if err != nil {
				return err
			}
			if err := printLeader(s, l); err != nil {
				return err
			}
			if l.Fence == 0 {
				if s.Width == 0 {
					fmt.Fprintf(s.Err, "kvorum: %s has no leader\n", subcommand.KeyText(args[0]))
				}
				return subcommand.ErrNo
			}
			return nil
		},
	}
}

// lead campaigns in an election, and stays the leader until ctx ends or the leadership is lost.
func lead(s *subcommand.Session, ctx context.Context, name string, value []byte, ttl time.Duration) error {
	var e lockClaim
	held, err := acquire(ctx, ctx, s, ttl, func(ctx context.Context, held *client.Session) error {
		e = lockClaim{client.NewElection(held, name), name, held.Lease(), value}
		if _, err := e.Lock(ctx); err != nil {
			return err
		}
		return awaitRenewal(ctx, e, held, ttl)
	})
	switch {
	case err != nil && ctx.Err() != nil:
		return nil // an interruption is the normal end
	case err != nil:
		return err
	}
	defer closeSession(ctx, held)
	own := &kvpb.KeyValue{Key: []byte(e.Key()), Value: value, CreateRevision: e.Fence(), ModRevision: e.Fence(), Lease: held.Lease()}
	if err := s.Print(own, fmt.Sprint(e.Fence())); err != nil {
		return err
	}
	select {
	case <-e.Done():
		return errors.New("leadership lost: " + subcommand.OneLine(e.Err()))
	case <-ctx.Done():
	}
	release, cancel := context.WithTimeout(context.WithoutCancel(ctx), releasePatience)
	defer cancel()
	_ = e.Resign(release) // if this fails, closing the session resigns
	return nil
}

func observe(s *subcommand.Session, ctx context.Context, name string) error {
	ctx, cancel := subcommand.WhileRead(ctx, s.Out)
	defer cancel()
	return s.Await(ctx, func(c *client.Client) error {
		for l, err := range c.Observe(ctx, name) {
			if errors.Is(err, context.Canceled) {
				return nil // an interruption is the normal end
			}
			if err != nil {
				return err
			}
			if err := printLeader(s, l); err != nil {
				return err
			}
		}
		return nil
	})
}

// printLeader prints a leader on one line. A fencing token of 0 means that there is no leader.
func printLeader(s *subcommand.Session, l client.Leader) error {
	m := &kvpb.KeyValue{Key: []byte(l.Key), Value: l.Value, CreateRevision: l.Fence, ModRevision: l.Revision, Lease: l.Lease}
	switch {
	case l.Fence == 0 && s.Width > 0:
		return s.Print(m, "nobody leads")
	case l.Fence == 0:
		return s.Print(m, "0")
	}
	return s.Print(m, s.Fit(fmt.Sprint(l.Fence), l.Value))
}
