package etcd

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// writer writes to a few keys.
type writer struct {
	t *testing.T
	*clientv3.Client
	*rand.Rand
}

func (w *writer) write(steps int) {
	w.t.Helper()
	key := func() string { return fmt.Sprint("k", w.IntN(20)) }
	for range steps {
		var err error
		switch ctx := w.t.Context(); w.IntN(10) {
		case 0, 1:
			_, err = w.Delete(ctx, key())
		case 2:
			_, err = w.Delete(ctx, key(), clientv3.WithRange(key()))
		case 3:
			_, err = w.Txn(ctx).Then(clientv3.OpPut("a"+key(), "1"), clientv3.OpPut("b"+key(), "2"), clientv3.OpDelete(key())).Commit()
		case 4:
			var l *clientv3.LeaseGrantResponse
			if l, err = w.Grant(ctx, 600+w.Int64N(600)); err == nil && w.IntN(4) > 0 {
				_, err = w.Put(ctx, key(), "leased", clientv3.WithLease(l.ID))
			}
		case 5:
			var r *clientv3.GetResponse
			if r, err = w.Get(ctx, "k"); err == nil && w.IntN(3) == 0 {
				_, _ = w.Compact(ctx, r.Header.Revision) // there may be nothing to compact
			}
		default:
			_, err = w.Put(ctx, key(), strings.Repeat("v", w.IntN(3000)))
		}
		must.OK(w.t, err)
	}
}

func addUsers(t *testing.T, c *clientv3.Client) {
	t.Helper()
	ctx := t.Context()
	_, err1 := c.RoleAdd(ctx, "reader")
	_, err2 := c.RoleGrantPermission(ctx, "reader", "a", "b", clientv3.PermissionType(clientv3.PermRead))
	_, err3 := c.UserAdd(ctx, "alice", "secret of alice")
	_, err4 := c.UserGrantRole(ctx, "alice", "reader")
	_, err5 := c.UserAddWithOptions(ctx, "nobody", "", &clientv3.UserAddOptions{NoPassword: true})
	_, err6 := c.UserAdd(ctx, "root", "secret of root")
	_, err7 := c.RoleAdd(ctx, "root")
	_, err8 := c.UserGrantRole(ctx, "root", "root")
	must.OK(t, errors.Join(err1, err2, err3, err4, err5, err6, err7, err8))
}

// contents is all that a client can tell of an etcd, but for what is left of its leases.
func contents(t *testing.T, c *clientv3.Client) string {
	t.Helper()
	ctx := t.Context()
	var b strings.Builder
	note := func(m proto.Message, err error) {
		must.OK(t, err)
		fmt.Fprintln(&b, m)
	}
	all, err := c.Get(ctx, "", clientv3.WithPrefix())
	must.OK(t, err)
	fmt.Fprintln(&b, "revision", all.Header.Revision)
	for _, kv := range all.Kvs {
		note(kv, nil)
	}
	leases, err := c.Leases(ctx)
	must.OK(t, err)
	var lines []string
	for _, l := range leases.Leases {
		info, err := c.TimeToLive(ctx, l.ID, clientv3.WithAttachedKeys())
		must.OK(t, err)
		slices.SortFunc(info.Keys, slices.Compare)
		lines = append(lines, fmt.Sprintf("lease %d of %d s: %q", l.ID, info.GrantedTTL, info.Keys))
	}
	slices.Sort(lines)
	fmt.Fprintln(&b, strings.Join(lines, "\n"))
	users, err := c.UserList(ctx)
	must.OK(t, err)
	for _, u := range users.Users {
		r, err := c.UserGet(ctx, u)
		must.OK(t, err)
		fmt.Fprintln(&b, "user", u, r.Roles)
	}
	role, err := c.RoleGet(ctx, "reader")
	must.OK(t, err)
	fmt.Fprintln(&b, "reader", role.Perm)
	return b.String()
}

// startOne starts an etcd of one member, from a snapshot if there is one.
func startOne(t *testing.T, name, snapshot string) *server {
	t.Helper()
	dir, addresses := filepath.Join(t.TempDir(), name), harness.FreePorts(t, 2)
	initial := []string{"--name", name, "--initial-cluster", name + "=http://" + addresses[0]}
	if snapshot != "" {
		args := append([]string{"snapshot", "restore", snapshot, "--data-dir", dir, "--initial-advertise-peer-urls", "http://" + addresses[0]}, initial...)
		harness.Output(t, exec.Command(etcdutlPath, args...))
	}
	startMember(t, name, dir, addresses[0], addresses[1], initial...)
	s := &server{name: name, real: true, endpoint: addresses[1], dir: dir}
	s.findLeader(t, addresses[1:])
	s.connect(t)
	return s
}
