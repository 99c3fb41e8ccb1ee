package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// secured is a system that can enable authentication. Later sessions belong to a user who may read and write
// only the keys of the load.
type secured interface {
	count(ctx context.Context, users bool) error
}

const (
	rootUser  = "root"
	benchUser = "bench" // and its role; every password is the name
	off       = "off"   // the part of a row in which authentication is disabled
)

// usersRows are loops with users, and the same without.
func usersRows(clients []int) (rows []row) {
	for _, l := range []struct {
		name string
		kind kind
	}{{"users-put", put}, {"users-get", get}} {
		for _, n := range clients {
			rows = append(rows, row{name: fmt.Sprintf("%s/%d", l.name, n), needs: withUsers,
				run: func(ctx context.Context, b *bench, s system) (result, error) { return b.users(ctx, s, l.kind, n) }})
		}
	}
	return rows
}

// users measures with users, twice without, and with them again: so what changes over time
// counts for both.
func (b *bench) users(ctx context.Context, s system, k kind, clients int) (with result, err error) {
	var without result
	for i, on := range []bool{true, false, false, true} {
		if i != 2 {
			if err := s.(secured).count(ctx, on); err != nil {
				return with, fmt.Errorf("users %v: %w", on, err)
			}
		}
		r, err := b.loop(ctx, s, k, clients)
		if err != nil {
			return with, err
		}
		if on {
			with = with.and(r)
		} else {
			without = without.and(r)
		}
	}
	with.parts = []part{{off, without}}
	return with, s.(secured).count(ctx, false)
}

// and is two measurements as one, without latencies.
func (r result) and(other result) result {
	other.latency = latency{}
	other.Ops += r.Ops
	other.Errors += r.Errors
	other.Elapsed += r.Elapsed
	other.CPUSeconds += r.CPUSeconds
	other.Written += r.Written
	other.Switches += r.Switches
	other.DriverCPU += r.DriverCPU
	return other
}

// withoutUsers is a column with the ratio to the same without users.
func withoutUsers(head string, of func(result) float64) column {
	return column{head, func(c cell) string {
		if f, ok := ratio(c.list, c.rep.Results[c.row+"/"+off][c.system], of); ok {
			return f.String()
		}
		return ""
	}}
}

func (k *kvorum) login() client.Option {
	if k.user == "" {
		return client.NATS()
	}
	return client.NATS(nats.UserInfo(k.user, k.user))
}

func (k *kvorum) count(ctx context.Context, users bool) error {
	// While authentication is disabled, every login is accepted.
	c, err := client.Connect(ctx, strings.Join(k.urls, ","), client.NATS(nats.UserInfo(rootUser, rootUser)))
	if err != nil {
		return err
	}
	defer c.Close()
	changes := []*client.AuthChange{client.DisableUsers(), client.DeleteUser(rootUser), client.DeleteUser(benchUser), client.DeleteRole(benchUser)}
	k.user = ""
	if users {
		changes = []*client.AuthChange{
			client.AddUser(&client.Login{Name: rootUser, Password: rootUser}), client.GrantRole(rootUser, rootUser),
			client.AddUser(&client.Login{Name: benchUser, Password: benchUser}), client.AddRole(benchUser),
			client.GrantSpan(benchUser, client.MayReadWrite, client.Prefix(prefix)), client.GrantRole(benchUser, benchUser),
			client.EnableUsers(),
		}
		k.user = benchUser
	}
	for {
		_, err := c.ChangeUsers(ctx, changes...)
		if api.KindOf(err) != api.KindUnavailable || ctx.Err() != nil {
			return err
		}
		wait.Sleep(ctx, 50*time.Millisecond) // a new cluster has users soon after its start
	}
}

func (e *etcd) count(ctx context.Context, users bool) error {
	cfg := etcdConfig(e.urls)
	if !users {
		cfg.Username, cfg.Password = rootUser, rootUser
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
		must(c.UserDelete(ctx, rootUser))
		must(c.UserDelete(ctx, benchUser))
		must(c.RoleDelete(ctx, benchUser))
		return errors.Join(errs...)
	}
	e.user = benchUser
	must(c.UserAdd(ctx, rootUser, rootUser))
	must(c.UserGrantRole(ctx, rootUser, rootUser))
	must(c.UserAdd(ctx, benchUser, benchUser))
	must(c.RoleAdd(ctx, benchUser))
	must(c.RoleGrantPermission(ctx, benchUser, prefix, prefixEnd, clientv3.PermissionType(clientv3.PermReadWrite)))
	must(c.UserGrantRole(ctx, benchUser, benchUser))
	must(c.AuthEnable(ctx))
	return errors.Join(errs...)
}
