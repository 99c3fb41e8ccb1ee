// Package live backs up a running etcd. It copies a snapshot, and then every change until the applications that write to etcd
// have moved or stopped. So those applications need to pause only while the backup is restored, not while it is made.
package live

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Config has the address of an etcd, and root's credentials if it has authentication.
type Config struct {
	Endpoints      []string
	TLS            *tls.Config // nil for endpoints without TLS
	User, Password string
	Timeout        time.Duration // of a request
	// Add is called with each page of the backup.
	Add func(*kvpb.BackupPage) error
	// Report is called for data in the snapshot that the pages omit or change. It may be nil.
	Report etcddb.Report
}

// Source is an etcd cluster that is being copied.
type Source struct {
	cfg      Config
	client   *clientv3.Client
	watch    clientv3.WatchChan
	revision int64            // the revision up to which the cluster has been copied
	auth     *kvpb.BackupAuth // the users and roles that are in the backup
	dir      string           // for temporary files
	leases   []uint64         // the ids of the leases in the backup, sorted
}

// Connect connects to etcd, and checks that it answers. The caller must call Close.
func Connect(ctx context.Context, cfg Config) (*Source, error) {
	endpoint, err := reachable(ctx, cfg)
	if err != nil {
		return nil, err
	}
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, TLS: cfg.TLS, Username: cfg.User, Password: cfg.Password,
		DialTimeout: cfg.Timeout, DialKeepAliveTime: cfg.Timeout, DialKeepAliveTimeout: cfg.Timeout,
		MaxCallRecvMsgSize: math.MaxInt32, Logger: zap.NewNop(), Context: context.WithoutCancel(ctx),
	})
	if err != nil {
		return nil, explain(err)
	}
	s := &Source{cfg: cfg, client: c}
	if _, err := s.newest(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close closes the connection, and cancels the requests in progress.
func (s *Source) Close() { _ = s.client.Close() } // nothing was written to etcd, so an error does not matter

// explain adds advice to errors of etcd's client that do not say what to do.
func explain(err error) error {
	if errors.Is(err, rpctypes.ErrUserEmpty) {
		return fmt.Errorf("etcd requires authentication: log in as root (%w)", err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("timed out waiting for etcd: check that it is healthy, and that the endpoint's scheme (https:// or http://) is correct")
	}
	return fmt.Errorf("the request to etcd failed: %w", err)
}

// newest returns etcd's current revision. The read is linearizable, so the result does not depend on which member answers.
func (s *Source) newest(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	resp, err := s.client.Get(ctx, "\x00")
	if err != nil {
		return 0, explain(err)
	}
	return resp.Header.Revision, nil
}

// Snapshot copies etcd's current contents, and returns their revision. It needs twice the size of etcd's database as free space
// in the directory dir. It also tries the requests that Follow needs, so that a failure shows before the writers are stopped.
func (s *Source) Snapshot(ctx context.Context, dir string) (revision int64, err error) {
	// Start the watch before taking the snapshot, so that none of the watch's events is compacted meanwhile. All requests go to
	// the same etcd member, so its snapshot is not older than the revision read here.
	if revision, err = s.newest(ctx); err != nil {
		return 0, err
	}
	s.dir = dir
	s.watch = s.client.Watch(clientv3.WithRequireLeader(s.client.Ctx()), "", clientv3.WithPrefix(), clientv3.WithRev(revision+1), clientv3.WithCreatedNotify())
	select {
	case r, open := <-s.watch:
		err = s.take(r, open)
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return 0, err
	}
	if err := s.download(ctx, func(path string) error { return etcddb.Read(path, dir, s.addPage, s.cfg.Report) }); err != nil {
		return 0, err
	}
	return s.revision, s.preflight(ctx)
}

// addPage adds a page of the snapshot.
func (s *Source) addPage(p *kvpb.BackupPage) error {
	s.revision = p.Revision
	if p.Auth != nil {
		s.auth = p.Auth
	}
	for _, l := range p.Leases {
		s.leases = append(s.leases, uint64(l.Id))
	}
	return s.cfg.Add(p)
}

// download saves a snapshot to a temporary file, and calls use with its path.
func (s *Source) download(ctx context.Context, use func(path string) error) error {
	f, err := os.CreateTemp(s.dir, ".kvorum-snapshot-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	stream, err := s.client.Snapshot(ctx)
	if err != nil {
		return explain(err)
	}
	defer stream.Close()
	if _, err := io.Copy(f, stream); err != nil {
		return explain(err)
	}
	return use(f.Name())
}
