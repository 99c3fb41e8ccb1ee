package neighbours

import (
	"context"
	"errors"
	"strconv"

	"github.com/nats-io/nats.go"
	jet "github.com/nats-io/nats.go/jetstream"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// tenanted is a system that a noisy client and its neighbour share.
type tenanted interface {
	drivers.System
	// startShared starts the cluster, creates the users of both clients and the guest, and returns the URL of a
	// follower. With small, the store is limited to storeBytes.
	startShared(ctx context.Context, dir string, small bool) (url string, err error)
	neighbour(ctx context.Context, url string) (*neighbour, error)
}

// sharedKvorum is Kvorum, with its KeyValue API, as a tenanted system.
type sharedKvorum struct{ drivers.NATSKV }

// sharedEtcd is etcd as a tenanted system.
type sharedEtcd struct{ drivers.Etcd }

func (n *sharedKvorum) startShared(ctx context.Context, dir string, small bool) (string, error) {
	if small {
		n.Flags = append(n.Flags, "--quota-bytes", strconv.Itoa(storeBytes))
	}
	if err := n.Start(ctx, dir); err != nil {
		return "", err
	}
	if err := n.EnableUsers(ctx, true); err != nil {
		return "", err
	}
	root, err := client.Connect(ctx, n.URLs[0], client.NATS(nats.UserInfo(drivers.RootUser, drivers.RootUser)))
	if err != nil {
		return "", err
	}
	defer root.Close()
	js, err := jet.New(root.Conn())
	if err != nil {
		return "", err
	}
	var errs []error
	must := func(_ any, err error) { errs = append(errs, err) }
	must(root.ChangeUsers(ctx, client.AddUser(&client.Login{Name: guestUser, Password: guestUser}),
		client.AddUser(&client.Login{Name: noisyUser, Password: noisyUser}), client.AddRole(noisyUser),
		client.GrantSpan(noisyUser, client.MayReadWrite, client.Prefix(noisyPrefix)), client.GrantRole(noisyUser, noisyUser)))
	if small {
		must(root.SetQuota(ctx, noisyPrefix, client.QuotaAmounts{Bytes: noisyQuotaBytes}))
	} else {
		must(js.CreateKeyValue(ctx, jet.KeyValueConfig{Bucket: noisyUser}))
	}
	urls, err := drivers.AtFollower.Of(ctx, n, n.URLs)
	if err := errors.Join(append(errs, err)...); err != nil {
		return "", err
	}
	return urls[0], nil
}

func (e *sharedEtcd) startShared(ctx context.Context, dir string, small bool) (string, error) {
	if small {
		e.Quota = storeBytes
	}
	if err := e.Start(ctx, dir); err != nil {
		return "", err
	}
	urls, err := drivers.AtFollower.Of(ctx, e, e.URLs)
	if err != nil {
		return "", err
	}
	c, err := drivers.DialEtcd(urls)
	if err != nil {
		return "", err
	}
	defer c.Close()
	var errs []error
	must := func(_ any, err error) { errs = append(errs, err) }
	must(c.UserAdd(ctx, guestUser, guestUser))
	must(c.UserAdd(ctx, noisyUser, noisyUser))
	must(c.RoleAdd(ctx, noisyUser))
	must(c.RoleGrantPermission(ctx, noisyUser, noisyPrefix, clientv3.GetPrefixRangeEnd(noisyPrefix), clientv3.PermissionType(clientv3.PermReadWrite)))
	must(c.UserGrantRole(ctx, noisyUser, noisyUser))
	return urls[0], errors.Join(append(errs, e.EnableUsers(ctx, true))...)
}
