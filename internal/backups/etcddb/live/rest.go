package live

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// preflight tries every kind of request that finish needs, so that a failure shows before etcd's writers are stopped.
func (s *Source) preflight(ctx context.Context) error {
	if _, err := s.authUnchanged(ctx); err != nil {
		return err
	}
	leases, err := s.listLeases(ctx)
	if err == nil && len(leases) > 0 {
		_, err = s.granted(ctx, leases[0].ID)
	}
	return err
}

// finish adds what a watch does not report: new leases, and changed users and roles.
func (s *Source) finish(ctx context.Context) error {
	page := &kvpb.BackupPage{Revision: s.revision, TimeMillis: time.Now().UnixMilli()}
	leases, err := s.listLeases(ctx)
	if err != nil {
		return err
	}
	for _, l := range leases {
		if _, found := slices.BinarySearch(s.leases, uint64(l.ID)); found {
			continue
		}
		granted, err := s.granted(ctx, l.ID)
		if err != nil {
			return err
		}
		if granted > 0 { // otherwise the lease has ended since it was listed
			page.Leases = append(page.Leases, &kvpb.BackupLease{Id: int64(l.ID), TtlMillis: min(granted, api.MaxLeaseMillis/1000) * 1000})
		}
	}
	unchanged, err := s.authUnchanged(ctx)
	if err == nil && !unchanged {
		// No request returns password hashes: only a snapshot has them.
		err = s.download(ctx, func(path string) (err error) {
			page.Auth, err = etcddb.ReadAuth(path)
			return err
		})
	}
	if err != nil {
		return err
	}
	return s.cfg.Add(page)
}

// authUnchanged reports whether the users and roles are certain to be the same as in the snapshot. etcd 3.4 has no AuthStatus, so
// with that version it is certain only if there are no users and roles.
func (s *Source) authUnchanged(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	now, err := s.client.AuthStatus(ctx)
	if err == nil {
		enabled := slices.ContainsFunc(s.auth.GetChanges(), func(c *kvpb.AuthChange) bool { return c.GetEnable() != nil })
		return now.AuthRevision == s.auth.GetRevision() && now.Enabled == enabled, nil // enabling does not raise the revision
	}
	if status.Code(err) != codes.Unimplemented && !errors.Is(err, rpctypes.ErrNotCapable) {
		return false, explain(err)
	}
	users, err := s.client.UserList(ctx)
	if err != nil {
		return false, explain(err)
	}
	roles, err := s.client.RoleList(ctx)
	if err != nil {
		return false, explain(err)
	}
	return len(s.auth.GetChanges())+len(users.Users)+len(roles.Roles) == 0, nil
}

func (s *Source) listLeases(ctx context.Context) ([]clientv3.LeaseStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	all, err := s.client.Leases(ctx)
	if err != nil {
		return nil, explain(err)
	}
	return all.Leases, nil
}

// granted returns the time to live with which a lease was granted, in seconds.
func (s *Source) granted(ctx context.Context, id clientv3.LeaseID) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	l, err := s.client.TimeToLive(ctx, id)
	if err != nil {
		return 0, explain(err)
	}
	return l.GrantedTTL, nil
}
