package authn

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// The nodes authorize each request made for a user. Where a call needs no such request, or
// reveals something before it, the gateway checks the caller here. Errors are gRPC errors.

// NeedLogin refuses anonymous callers while authentication is enabled.
func (a Authority) NeedLogin(ctx context.Context) error {
	resp := new(kvpb.AuthStatusResponse)
	err := a.authorize(ctx, api.SubjectAuthStatus, &kvpb.AuthStatusRequest{}, resp)
	if err == nil && resp.Enabled && !a.OnHub && client.TokenOf(ctx) == "" {
		return convert.ErrNoToken
	}
	return err
}

const (
	// rootRole may do everything.
	rootRole = "root"
	// backupRole may take backups, if it may also read all keys.
	backupRole = "kvorum:backup"
)

// NeedRoot refuses callers without the role root while authentication is enabled.
func (a Authority) NeedRoot(ctx context.Context) error { return a.needRole(ctx, rootRole) }

// NeedBackup is NeedRoot, but also admits the role for backups. The nodes check the permission to
// read all keys with each page of the backup.
func (a Authority) NeedBackup(ctx context.Context) error { return a.needRole(ctx, backupRole) }

// needRole reads a role, which only its holders and root may.
func (a Authority) needRole(ctx context.Context, role string) error {
	err := a.authorize(ctx, api.SubjectAuthList, &kvpb.AuthListRequest{Role: role}, new(kvpb.AuthListResponse))
	if err == rpctypes.ErrGRPCRoleNotFound {
		return nil
	}
	return err
}

// authorize sends a request as the caller. A node that does not know the operation predates
// authentication.
func (a Authority) authorize(ctx context.Context, subject string, req, resp proto.Message) error {
	_, err := a.Exchange(ctx, subject, req, resp)
	if api.KindOf(err) == api.KindUnknownOperation {
		return nil
	}
	return convert.Error(ctx, err)
}

// IsRefused reports whether a client's error is about authentication or authorization.
func IsRefused(err error) bool {
	switch err {
	case convert.ErrNoToken, rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCPermissionDenied:
		return true
	}
	return false
}
