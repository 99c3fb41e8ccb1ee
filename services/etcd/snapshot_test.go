package etcd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdadmin"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// A snapshot has all pages of one revision, although it had to begin over, and leaves no file.
func TestSnapshot(t *testing.T) {
	tmp := t.TempDir()
	t.Setenv("TMPDIR", tmp)
	kv := func(key string, mod int64) []*kvpb.KeyValue {
		return []*kvpb.KeyValue{{Key: []byte(key), Value: make([]byte, 100_000), CreateRevision: mod, ModRevision: mod, Version: 1}}
	}
	tries := 0
	s := etcdadmin.NewMaintenanceServer(fakeStore(t, testkit.Answers{api.SubjectBackup: func(m *nats.Msg) *nats.Msg {
		ask := &kvpb.BackupRequest{}
		if err := proto.Unmarshal(m.Data, ask); err != nil {
			t.Error(err)
		}
		switch {
		case len(ask.Next) == 0:
			tries++
			return testkit.Answer(t, &kvpb.BackupPage{Revision: int64(7 + tries), Count: 2, Kvs: kv("a", 5), Next: []byte("b")})
		case tries == 1:
			return testkit.Refusal(api.KindCompacted)
		}
		return testkit.Answer(t, &kvpb.BackupPage{Revision: ask.Revision, Kvs: kv(string(ask.Next), 6)})
	}}), slog.New(slog.DiscardHandler))
	file := filepath.Join(t.TempDir(), "db")
	f, err := os.Create(file)
	must.OK(t, err)
	sent := &snapshotStream{ctx: testContext(t), to: f}
	must.OK(t, errors.Join(s.Snapshot(&pb.SnapshotRequest{}, sent), f.Close()))
	got := &kvpb.BackupPage{}
	must.OK(t, etcddb.Read(file, t.TempDir(), func(p *kvpb.BackupPage) error { proto.Merge(got, p); return nil }, nil))
	if got.Revision != 9 || len(got.Kvs) != 2 || string(got.Kvs[1].Key) != "b" || sent.left != 0 {
		t.Errorf("revision %d, %d keys, %d bytes left", got.Revision, len(got.Kvs), sent.left)
	}
	if left, err := os.ReadDir(tmp); err != nil || len(left) > 0 {
		t.Errorf("files that are left: %v, %v", left, err)
	}
}

// A snapshot that is not linearizable is only taken from a healthy node without a leader, and
// no failure has the code that clients retry.
func TestSnapshotFallback(t *testing.T) {
	for name, c := range map[string]struct {
		leader, state string
		page          *nats.Msg
		want          codes.Code
	}{
		"no leader":    {"", api.StateWhole, testkit.Answer(t, &kvpb.BackupPage{Revision: 42}), codes.OK},
		"a leader":     {"node-1", api.StateWhole, testkit.Answer(t, &kvpb.BackupPage{Revision: 42}), codes.FailedPrecondition},
		"damaged node": {"", api.StateDamaged, testkit.Answer(t, &kvpb.BackupPage{Revision: 42}), codes.FailedPrecondition},
		"denied":       {"", api.StateWhole, testkit.Refusal(api.KindPermissionDenied), codes.PermissionDenied},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := testkit.Answer(t, &kvpb.StatusResponse{Node: "node-1", Leader: c.leader, State: c.state, Revision: 42})
			st := fakeStore(t, testkit.Answers{
				api.SubjectStatus:   func(*nats.Msg) *nats.Msg { return node },
				api.SubjectAuthList: func(*nats.Msg) *nats.Msg { return testkit.Refusal(api.KindNoLeader) },
				api.SubjectBackup: func(m *nats.Msg) *nats.Msg {
					if ask := new(kvpb.BackupRequest); proto.Unmarshal(m.Data, ask) != nil || ask.Revision != 42 {
						return testkit.Refusal(api.KindBadRequest)
					}
					return c.page
				},
			})
			s := etcdadmin.NewMaintenanceServer(st, slog.New(slog.DiscardHandler))
			var db bytes.Buffer
			err := s.Snapshot(&pb.SnapshotRequest{}, &snapshotStream{ctx: testContext(t), to: &db})
			if status.Code(err) != c.want || (db.Len() > 0) != (err == nil) {
				t.Errorf("%d bytes, %v; want %v", db.Len(), err, c.want)
			}
		})
	}
}

// snapshotStream writes what is sent.
type snapshotStream struct {
	pb.Maintenance_SnapshotServer
	ctx  context.Context
	to   io.Writer
	left uint64
}

func (s *snapshotStream) Context() context.Context { return s.ctx }

func (s *snapshotStream) Send(r *pb.SnapshotResponse) error {
	if s.left > 0 && r.RemainingBytes >= s.left {
		return errors.New("there is not less left than before")
	}
	s.left = r.RemainingBytes
	_, err := s.to.Write(r.Blob)
	return err
}

// A job that saves snapshots needs the role for backups and all keys, and gets no other right of root.
func TestWhoMaySaveSnapshots(t *testing.T) {
	t.Parallel()
	s, ctx := startStack(t), testContext(t)
	addUsers(t, s.etcd)
	for _, role := range []string{auth.BackupRole, "all"} {
		must.In(t).Get(s.etcd.RoleAdd(ctx, role))
	}
	must.In(t).Get(s.etcd.RoleGrantPermission(ctx, "all", "\x00", "\x00", clientv3.PermissionType(clientv3.PermRead)))
	for name, roles := range map[string][]string{"job": {auth.BackupRole, "all"}, "reader": {"all"}, "partial": {auth.BackupRole, "ann"}} {
		addUser(t, s.etcd, name)
		for _, role := range roles {
			must.In(t).Get(s.etcd.UserGrantRole(ctx, name, role))
		}
	}
	enable(t, s.etcd)
	save := func(c *clientv3.Client) error {
		r, err := c.Snapshot(ctx)
		if err != nil {
			return err
		}
		defer r.Close()
		return must.Err(io.Copy(io.Discard, r))
	}
	for name, want := range map[string]error{"root": nil, "job": nil, "reader": rpctypes.ErrPermissionDenied, "partial": rpctypes.ErrPermissionDenied} {
		if err := save(logIn(t, s.address, name)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
	if err := save(s.etcd); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Errorf("without a user: %v", err)
	}
	if _, err := logIn(t, s.address, "job").Defragment(ctx, s.address); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("the job defragments: %v", err)
	}
}
