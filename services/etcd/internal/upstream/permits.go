package upstream

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// The nodes authorize each request that the gateway makes for a user. Some calls need no such request, or would reveal something
// before making it. For those, the gateway checks the caller with the functions in this file. Their errors are gRPC errors.

// NeedLogin refuses anonymous callers while authentication is enabled.
func (s *Store) NeedLogin(ctx context.Context) error {
	resp := new(kvpb.AuthStatusResponse)
	_, err := s.Exchange(ctx, api.SubjectAuthStatus, &kvpb.AuthStatusRequest{}, resp)
	if err == nil && resp.Enabled && !s.OnHub && client.TokenOf(ctx) == "" {
		return convert.ErrNoToken
	}
	return convert.Error(ctx, err)
}

const (
	// RootRole may do everything.
	RootRole = "root"
	// backupRole may take backups, if it may also read all keys.
	backupRole = "kvorum:backup"
)

// NeedRoot refuses callers without the role root while authentication is enabled.
func (s *Store) NeedRoot(ctx context.Context) error { return s.needRole(ctx, RootRole) }

// NeedBackup is like NeedRoot, but also admits the backup role. The nodes check the permission to read all keys for each page of
// the backup.
func (s *Store) NeedBackup(ctx context.Context) error { return s.needRole(ctx, backupRole) }

// needRole checks that the caller has a role, by requesting that role's definition. Only its holders and root may read it.
func (s *Store) needRole(ctx context.Context, role string) error {
	_, err := s.Exchange(ctx, api.SubjectAuthList, &kvpb.AuthListRequest{Role: role}, new(kvpb.AuthListResponse))
	err = convert.Error(ctx, err)
	if err == rpctypes.ErrGRPCRoleNotFound {
		return nil
	}
	return err
}

// IsRefused reports whether a client's error is about authentication or authorization.
func IsRefused(err error) bool {
	switch err {
	case convert.ErrNoToken, rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCPermissionDenied:
		return true
	}
	return false
}
