//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// The clients' users, whose passwords are their names. The guest has a role of the same name, which may read
// and write guestKeys. The noisy client has the same for noisyKeys. The stock clients' user may read and write all keys.
const (
	rootName  = "root"
	guestName = "guest"
	guestKeys = "/guest/"
	noisyName = "noisy"
	stockName = "stock"
)

var rootLogin = []nats.Option{nats.UserInfo(rootName, rootName)}

// enableUsers enables authentication.
func (c *cluster) enableUsers(ctx context.Context) error {
	err := c.until(ctx, "users", func() error { // at first the cluster has an older version
		_, err := c.admin.ChangeUsers(ctx,
			client.AddUser(&client.Login{Name: rootName, Password: rootName}), client.GrantRole(rootName, rootName),
			client.AddUser(&client.Login{Name: guestName, Password: guestName}),
			client.AddRole(guestName), client.GrantSpan(guestName, client.MayReadWrite, client.Prefix(guestKeys)),
			client.AddUser(&client.Login{Name: noisyName, Password: noisyName}), client.AddRole(noisyName),
			client.GrantSpan(noisyName, client.MayReadWrite, client.Prefix(noisyKeys)), client.GrantRole(noisyName, noisyName),
			client.AddUser(&client.Login{Name: stockName, Password: stockName}), client.AddRole(stockName),
			client.GrantSpan(stockName, client.MayReadWrite, allKeys), client.GrantRole(stockName, stockName),
			client.EnableUsers())
		if api.KindOf(err) == api.KindUserExists {
			return nil // an answer was lost
		}
		return err
	})
	if err != nil {
		return err
	}
	if c.token, _, err = c.admin.Token(ctx, rootName, rootName); err != nil {
		return err
	}
	return c.healthy(ctx)
}

// guest is a client that gets and loses its rights all the time, and uses them.
type guest struct {
	l       *load
	root, c *client.Client
	rng     *rand.Rand
	n       int
}

func startGuest(l *load) error {
	root, err := l.dial(1)
	if err != nil {
		return err
	}
	c, err := client.Connect(l.ctx, l.c.urls(), client.NATS(nats.UserInfo(guestName, guestName)))
	if err != nil {
		root.Close()
		return err
	}
	g := &guest{l: l, root: root, c: c, rng: rand.New(rand.NewPCG(uint64(l.phase), 300))}
	l.writing.Go(func() {
		defer root.Close()
		defer c.Close()
		for may := true; l.ctx.Err() == nil; may = !may {
			if may {
				g.grantToSubscriber()
			} else {
				g.let(false)
			}
			for range 1 + g.rng.IntN(20) {
				g.try(may)
			}
		}
	})
	return nil
}

// let gives the guest its role or takes it away, however often it has to ask. It reports whether all members have confirmed that.
func (g *guest) let(may bool) (everywhere bool) {
	change := client.RevokeRole(guestName, guestName)
	if may {
		change = client.GrantRole(guestName, guestName)
	}
	for g.l.ctx.Err() == nil {
		reply, err := g.root.ChangeUsers(g.l.ctx, change)
		if err == nil || api.KindOf(err) == api.KindRoleNotGranted { // it was done before
			return err == nil && len(reply.Behind) == 0
		}
	}
	return false
}

// grantToSubscriber gives the guest its role while it has a plain connection with a refused subscription.
// That would stay without events, so the grant must close it.
func (g *guest) grantToSubscriber() {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	nc, err := nats.Connect(g.l.c.urls(), nats.UserInfo(guestName, guestName), nats.NoReconnect(), quiet)
	if err != nil {
		g.let(true)
		return
	}
	defer nc.Close()
	_, err = nc.SubscribeSync(api.SubjectWatch + "guest.>")
	refused := err == nil && nc.FlushTimeout(time.Second) == nil && errors.Is(nc.LastError(), nats.ErrPermissionViolation)
	everywhere := g.let(true)
	if refused && everywhere && nc.FlushTimeout(time.Second) == nil {
		g.l.c.fail("a subscription that was refused before a grant is still connected to %s, and gets no events", nc.ConnectedServerName())
	}
}

// try makes a request, whose answer has to be what the guest may do.
func (g *guest) try(may bool) {
	if !wait.Sleep(g.l.ctx, time.Duration(g.rng.IntN(100))*time.Millisecond) {
		return
	}
	ctx, cancel := context.WithTimeout(g.l.ctx, 8*time.Second)
	defer cancel()
	g.n++
	key, what := fmt.Sprintf("%s%d", guestKeys, g.rng.IntN(5)), "read"
	var err error
	if g.rng.IntN(2) == 0 {
		_, err = g.c.Get(ctx, key)
	} else {
		what = "write"
		_, err = g.c.Put(ctx, key, fmt.Append(nil, g.n))
	}
	if contradicts(may, err) {
		g.l.c.fail("the guest's %s of %s was answered with %v, and it is %v that it may", what, key, err, may)
	}
}

// contradicts reports whether an outcome is impossible with, or without, the permission. A request without a
// reply is consistent with both.
func contradicts(may bool, err error) bool {
	switch api.KindOf(err) {
	case api.KindPermissionDenied:
		return may
	case api.KindNotFound:
		return !may
	}
	return err == nil && !may
}
