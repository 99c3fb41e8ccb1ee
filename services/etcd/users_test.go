package etcd

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// addUser adds a user whose password is the name. On a very slow machine, a hash at the default cost outlasts the request.
func addUser(t *testing.T, c *clientv3.Client, name string) {
	t.Helper()
	hash := base64.StdEncoding.EncodeToString(must.In(t).Get(bcrypt.GenerateFromPassword([]byte(name), bcrypt.MinCost)))
	must.OK(t, must.Err(clientv3.RetryAuthClient(c).UserAdd(testContext(t), &pb.AuthUserAddRequest{Name: name, HashedPassword: hash})))
}

// addUsers makes root, and ann, who may read and write what begins with a. Passwords are the
// names.
func addUsers(t *testing.T, c *clientv3.Client) {
	t.Helper()
	ctx := testContext(t)
	for _, name := range []string{"root", "ann"} {
		addUser(t, c, name)
		must.OK(t, must.Err(c.RoleAdd(ctx, name)))
		must.OK(t, must.Err(c.UserGrantRole(ctx, name, name)))
	}
	must.OK(t, must.Err(c.RoleGrantPermission(ctx, "ann", "a", "b", clientv3.PermissionType(clientv3.PermReadWrite))))
}

// enable has everybody log in.
func enable(t *testing.T, c *clientv3.Client) {
	t.Helper()
	must.OK(t, must.Err(c.AuthEnable(testContext(t))))
}

func logIn(t *testing.T, address, name string) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, Username: name, Password: name, Context: testContext(t)})
	must.OK(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func TestUsers(t *testing.T) {
	t.Parallel()
	s := startStack(t)
	addUsers(t, s.etcd)
	ctx := testContext(t)
	early := logIn(t, s.address, "ann") // which means nothing yet
	since := early.Watch(ctx, "a", clientv3.WithCreatedNotify())
	<-since
	enable(t, s.etcd)
	root, ann := logIn(t, s.address, "root"), logIn(t, s.address, "ann")
	if _, err := s.etcd.Get(ctx, "a"); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Errorf("nobody reads: %v", err)
	}
	if _, err := ann.Put(ctx, "a", "1"); err != nil {
		t.Errorf("ann writes: %v", err)
	}
	events(t, since, 1)
	if _, err := ann.Put(ctx, "c", "1"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("ann writes elsewhere: %v", err)
	}
	if _, err := root.Put(ctx, "c", "1"); err != nil {
		t.Errorf("root writes: %v", err)
	}
	t.Run("a lock", func(t *testing.T) {
		session, err := concurrency.NewSession(ann)
		must.OK(t, err)
		defer session.Close()
		resp, err := ann.Authenticate(ctx, "ann", "ann")
		must.OK(t, err)
		his := metadata.AppendToOutgoingContext(ctx, "token", resp.Token)
		for name, want := range map[string]bool{"a": true, "c": false} {
			_, err := v3lockpb.NewLockClient(s.conn).Lock(his, &v3lockpb.LockRequest{Name: []byte(name), Lease: int64(session.Lease())})
			if (err == nil) != want {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
	t.Run("a watch", func(t *testing.T) {
		if r := <-ann.Watch(ctx, "c"); r.Err() == nil || r.Err().Error() != rpctypes.ErrGRPCPermissionDenied.Error() {
			t.Errorf("of what he may not read: %v", r.Err())
		}
		all := root.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		his := ann.Watch(ctx, "a", clientv3.WithCreatedNotify())
		<-all
		<-his
		must.OK(t, must.Err(root.RoleRevokePermission(ctx, "ann", "a", "b")))
		must.OK(t, must.Err(root.Put(ctx, "a", "secret")))
		events(t, all, 1)
		for r := range his {
			if len(r.Events) > 0 {
				t.Errorf("after the permission was taken away: %v", r.Events)
			}
		}
	})
	if _, err := root.AuthDisable(context.WithoutCancel(ctx)); err != nil {
		t.Error(err)
	}
	if _, err := s.etcd.Get(ctx, "a"); err != nil {
		t.Errorf("when everybody may: %v", err)
	}
}

// A caller without the right is told nothing else: not that a revision is compacted or in the
// future, and not whether a key, user or role exists.
func TestRefusalsComeFirst(t *testing.T) {
	t.Parallel()
	s := startStack(t)
	addUsers(t, s.etcd)
	ctx := testContext(t)
	for range 5 {
		must.OK(t, must.Err(s.etcd.Put(ctx, "c", "secret")))
	}
	must.OK(t, must.Err(s.etcd.Compact(ctx, 4)))
	enable(t, s.etcd)
	if _, err := logIn(t, s.address, "root").Get(ctx, "c", clientv3.WithRev(2)); !errors.Is(err, rpctypes.ErrCompacted) {
		t.Fatal(err) // the gateway now knows of the compaction
	}
	ann, errOf := logIn(t, s.address, "ann"), func(_ any, err error) error { return err }
	for _, key := range []string{"c", "missing"} {
		calls := map[string]error{
			"put":    errOf(ann.Put(ctx, key, "", clientv3.WithIgnoreValue())),
			"lease":  errOf(ann.Put(ctx, key, "", clientv3.WithLease(7))),
			"delete": errOf(ann.Delete(ctx, key)),
			"user":   errOf(ann.UserGet(ctx, key)),
			"role":   errOf(ann.RoleGet(ctx, key)),
		}
		for _, revision := range []int64{2, 1000} {
			at := clientv3.WithRev(revision)
			calls[fmt.Sprint("range ", revision)] = errOf(ann.Get(ctx, key, at))
			calls[fmt.Sprint("serializable range ", revision)] = errOf(ann.Get(ctx, key, at, clientv3.WithSerializable()))
			calls[fmt.Sprint("txn ", revision)] = errOf(ann.Txn(ctx).Then(clientv3.OpGet(key, at, clientv3.WithSerializable())).Commit())
			calls[fmt.Sprint("compact ", revision)] = errOf(ann.Compact(ctx, revision))
			calls[fmt.Sprint("hash ", revision)] = errOf(ann.HashKV(ctx, s.address, revision))
			r := <-ann.Watch(ctx, key, at)
			calls[fmt.Sprint("watch ", revision)] = r.Err()
		}
		for name, err := range calls {
			if err == nil || !strings.Contains(err.Error(), rpctypes.ErrPermissionDenied.Error()) {
				t.Errorf("%s of %s: %v", name, key, err)
			}
		}
	}
}
