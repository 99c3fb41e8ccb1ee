package kvorumtest

import (
	"context"
	"errors"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// RootPassword is the password of the user root in a cluster with users.
const RootPassword = "root"

const root = "root"

// User enables authentication, and adds a user who may read and write the keys below some prefixes.
// It gets a role of the same name; Client().ChangeUsers changes that. The user root always exists.
func User(name, password string, prefixes ...string) Option {
	return func(c *Cluster) {
		c.users = append(c.users, client.AddUser(&client.Login{Name: name, Password: password}), client.AddRole(name), client.GrantRole(name, name))
		for _, prefix := range prefixes {
			c.users = append(c.users, client.GrantSpan(name, client.MayReadWrite, client.Prefix(prefix)))
		}
	}
}

// login is root's. While authentication is disabled, nodes ignore it.
func (c *Cluster) login() client.Option { return As(root, RootPassword) }

// enableUsers returns when every node requires a login.
func (c *Cluster) enableUsers() {
	c.t.Helper()
	changes := slices.Concat(
		[]*client.AuthChange{client.AddUser(&client.Login{Name: root, Password: RootPassword}), client.GrantRole(root, root)},
		c.users, []*client.AuthChange{client.EnableUsers()})
	for i := range c.nodes {
		c.awaitAt(i, "authentication", func(ctx context.Context, cl *client.Client) error {
			status, err := cl.AuthStatus(ctx)
			if err != nil || status.GetUser() == root {
				return err
			}
			if !status.GetEnabled() {
				// The reply can be lost with the anonymous connection. The next attempt finds out.
				_, err = cl.ChangeUsers(ctx, changes...)
				if kind := api.KindOf(err); err != nil && !kind.Retryable() && !kind.Unknown() && kind != api.KindUnauthenticated {
					c.t.Fatalf("kvorumtest: adding the users: %v", err)
				}
			}
			return errors.Join(err, errors.New("the connection is anonymous"))
		})
	}
}
