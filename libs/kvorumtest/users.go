package kvorumtest

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// RootPassword is the password of the user root in a cluster with users.
const RootPassword = "root"

const root = "root"

// User enables authentication, and adds a user who may read and write the keys below the given prefixes. The user gets a role of
// the same name, which Client().ChangeUsers can change. The user root always exists.
func User(name, password string, prefixes ...string) Option {
	return func(c *Cluster) {
		c.users = append(c.users, c.addUser(name, password), client.AddRole(name), client.GrantRole(name, name))
		for _, prefix := range prefixes {
			c.users = append(c.users, client.GrantSpan(name, client.MayReadWrite, client.Prefix(prefix)))
		}
	}
}

// addUser returns the change that adds a user. It hashes the password at bcrypt's lowest cost: at the nodes' default cost, a
// login on a busy machine can take longer than a NATS client waits.
func (c *Cluster) addUser(name, password string) *client.AuthChange {
	login := &client.Login{Name: name}
	if password != "" {
		var err error
		if login.PasswordHash, err = bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost); err != nil {
			c.t.Fatalf("kvorumtest: user %q: %v", name, err)
		}
	}
	return client.AddUser(login)
}

// login returns the option that logs in as root. While authentication is disabled, nodes ignore it.
func (c *Cluster) login() client.Option { return As(root, RootPassword) }

// enableUsers returns when every node requires a login.
func (c *Cluster) enableUsers() {
	c.t.Helper()
	changes := slices.Concat(
		[]*client.AuthChange{c.addUser(root, RootPassword), client.GrantRole(root, root)},
		c.users, []*client.AuthChange{client.EnableUsers()})
	for i := range c.nodes {
		c.awaitAt(i, "authentication", func(ctx context.Context, cl *client.Client) error {
			status, err := cl.AuthStatus(ctx)
			if err != nil || status.GetUser() == root {
				return err
			}
			if !status.GetEnabled() {
				// Enabling authentication closes this anonymous connection, so the reply can be lost. The next attempt checks
				// whether the change took effect.
				_, err = cl.ChangeUsers(ctx, changes...)
				if kind := api.KindOf(err); err != nil && !kind.Retryable() && !kind.Unknown() && kind != api.KindUnauthenticated {
					c.t.Fatalf("kvorumtest: adding the users: %v", err)
				}
			}
			return errors.Join(err, errors.New("the connection is anonymous"))
		})
	}
}
