package drivers

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Secured is a system that can enable and disable authentication. While it is enabled, new sessions log in as
// BenchUser, who may read and write only the keys below Prefix.
type Secured interface {
	EnableUsers(ctx context.Context, users bool) error
}

const (
	RootUser  = "root"
	BenchUser = "bench" // also the name of its role; the password of every user is its name
)

func (k *Kvorum) login() client.Option {
	if k.user == "" {
		return client.NATS()
	}
	return client.NATS(nats.UserInfo(k.user, k.user))
}

func (k *Kvorum) EnableUsers(ctx context.Context, users bool) error {
	if users {
		k.user = BenchUser
		return k.changeUsers(ctx,
			client.AddUser(&client.Login{Name: RootUser, Password: RootUser}), client.GrantRole(RootUser, RootUser),
			client.AddUser(&client.Login{Name: BenchUser, Password: BenchUser}), client.AddRole(BenchUser),
			client.GrantSpan(BenchUser, client.MayReadWrite, client.Prefix(Prefix)), client.GrantRole(BenchUser, BenchUser),
			client.EnableUsers())
	}
	k.user = ""
	// Disabling closes the connection, so the client may repeat the request. That is recognized only while a user exists.
	if err := k.changeUsers(ctx, client.DisableUsers()); err != nil {
		return err
	}
	return k.changeUsers(ctx, client.DeleteUser(RootUser), client.DeleteUser(BenchUser), client.DeleteRole(BenchUser))
}

// changeUsers makes the changes as root, on a new connection.
func (k *Kvorum) changeUsers(ctx context.Context, changes ...*client.AuthChange) error {
	// While authentication is disabled, every login is accepted.
	c, err := client.Connect(ctx, strings.Join(k.URLs, ","), client.NATS(nats.UserInfo(RootUser, RootUser)))
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		_, err := c.ChangeUsers(ctx, changes...)
		if api.KindOf(err) != api.KindUnavailable || ctx.Err() != nil {
			return err
		}
		wait.Sleep(ctx, 50*time.Millisecond) // a new cluster has users soon after its start
	}
}

func (e *Etcd) EnableUsers(ctx context.Context, users bool) error {
	cfg := EtcdConfig(e.URLs)
	if !users {
		cfg.Username, cfg.Password = RootUser, RootUser
	}
	c, err := clientv3.New(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	var errs []error
	must := func(_ any, err error) { errs = append(errs, err) }
	if !users {
		e.user = ""
		must(c.AuthDisable(ctx))
		must(c.UserDelete(ctx, RootUser))
		must(c.UserDelete(ctx, BenchUser))
		must(c.RoleDelete(ctx, BenchUser))
		return errors.Join(errs...)
	}
	e.user = BenchUser
	must(c.UserAdd(ctx, RootUser, RootUser))
	must(c.UserGrantRole(ctx, RootUser, RootUser))
	must(c.UserAdd(ctx, BenchUser, BenchUser))
	must(c.RoleAdd(ctx, BenchUser))
	must(c.RoleGrantPermission(ctx, BenchUser, Prefix, prefixEnd, clientv3.PermissionType(clientv3.PermReadWrite)))
	must(c.UserGrantRole(ctx, BenchUser, BenchUser))
	must(c.AuthEnable(ctx))
	return errors.Join(errs...)
}
