package etcdadmin

import (
	"context"
	"errors"
	"io"
	"os"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

const (
	// snapshotsMax bounds the snapshots that are written concurrently, because each needs memory for sorting.
	snapshotsMax = 1
	// snapshotTries bounds the restarts of a snapshot whose revision was compacted.
	snapshotTries = 5
	// snapshotBlob is the size of the chunks in which a snapshot is sent, the same as in etcd.
	snapshotBlob = 32 << 10
)

// Snapshot sends the store's content as an etcd database. The database is written to a file first, because clients are told its
// size in advance.
//
// Without a leader, Snapshot sends what the connected node has applied, as an etcd member does. It never fails with Unavailable,
// which clientv3 would silently retry a hundred times.
func (s *MaintenanceServer) Snapshot(_ *pb.SnapshotRequest, stream pb.Maintenance_SnapshotServer) error {
	ctx := stream.Context()
	err := s.store.NeedBackup(ctx)
	var f *etcddb.File
	if err == nil {
		f, err = s.writeCurrent(ctx)
	}
	if status.Code(err) == codes.Unavailable {
		f, err = s.writeLocal(ctx, err)
	}
	if status.Code(err) == codes.Unavailable {
		return status.Errorf(codes.FailedPrecondition, "kvorum: cannot take a snapshot: %s: check `kvorum status` and try again", status.Convert(err).Message())
	}
	if err != nil {
		return err
	}
	defer f.Abandon()
	return sendSnapshot(f, stream)
}

// writeCurrent writes a linearizable snapshot.
func (s *MaintenanceServer) writeCurrent(ctx context.Context) (*etcddb.File, error) {
	for n := 1; ; n++ {
		f, err := s.write(ctx, nil)
		if api.KindOf(err) != api.KindCompacted || n == snapshotTries {
			return f, convert.Error(ctx, err)
		}
	}
}

// writeLocal writes a snapshot of the connected node's revision, which needs no quorum. That node authorizes the caller. If any
// reachable node is the leader, a current snapshot is possible, so writeLocal writes nothing and returns cause, the error of the
// linearizable attempt.
func (s *MaintenanceServer) writeLocal(ctx context.Context, cause error) (*etcddb.File, error) {
	v, err := s.store.Survey(ctx)
	if err != nil || v.Leader != nil {
		return nil, cause
	}
	n := s.store.Member(v)
	if n.State == api.StateDamaged || n.State == api.StateRebuilding {
		return nil, status.Errorf(codes.Unavailable, "there is no leader, and %s is %s", n.Node, n.State)
	}
	f, err := s.write(ctx, &kvpb.BackupRequest{Revision: n.Revision})
	if err == nil {
		s.log.Warn("no leader: the snapshot has one node's data and may lack recent writes", "source", n.Node, "revision", n.Revision)
	}
	return f, convert.Error(ctx, err)
}

// write writes a snapshot to a temporary file, after waiting until fewer than snapshotsMax are being written. The caller must
// call Abandon on the file to remove it.
func (s *MaintenanceServer) write(ctx context.Context, ask *kvpb.BackupRequest) (*etcddb.File, error) {
	select {
	case s.snapshots <- struct{}{}:
		defer func() { <-s.snapshots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	f, err := etcddb.Temporary(os.TempDir())
	if err != nil {
		return nil, errSnapshot(err)
	}
	err = s.store.Client.Backup(s.store.Bounded(ctx), ask, func(page []byte) error { return errSnapshot(f.AddEncoded(page)) })
	if err = s.store.Refused(err); err == nil {
		_, err = f.Finish()
		err = errSnapshot(err)
	}
	if err != nil {
		f.Abandon()
		return nil, err
	}
	return f, nil
}

// errSnapshot converts a failure to write the snapshot file to a gRPC error. It returns nil if err is nil.
func errSnapshot(err error) error {
	if err == nil {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "kvorum: the gateway cannot write the snapshot to its $TMPDIR: %v", err)
}

// sendSnapshot sends the database, and then its checksum, as etcd does.
func sendSnapshot(f *etcddb.File, stream pb.Maintenance_SnapshotServer) error {
	content, left, err := f.Content()
	if err != nil {
		return errSnapshot(err)
	}
	for {
		blob := make([]byte, snapshotBlob) // not reused, because Send retains the buffer
		if left > 0 {
			blob = blob[:min(left, snapshotBlob)]
		}
		n, err := io.ReadFull(content, blob)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return errSnapshot(err)
		}
		left -= int64(n)
		if err := stream.Send(&pb.SnapshotResponse{RemainingBytes: uint64(max(left, 0)), Blob: blob[:n], Version: etcddb.Version}); err != nil {
			return err
		}
	}
}
