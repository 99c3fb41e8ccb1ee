package convert

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// kindErrors maps Kvorum's error kinds to etcd's errors. Other kinds have no counterpart in etcd, and are returned with their own
// message and a code from kindCodes.
var kindErrors = map[api.Kind]error{
	api.KindCompacted:      rpctypes.ErrGRPCCompacted,
	api.KindFutureRevision: rpctypes.ErrGRPCFutureRev,
	api.KindLeaseNotFound:  rpctypes.ErrGRPCLeaseNotFound,
	api.KindLeaseExists:    rpctypes.ErrGRPCLeaseExist,
	api.KindNotFound:       rpctypes.ErrGRPCKeyNotFound, // ignore_value and ignore_lease of a missing key
	api.KindTooManyOps:     rpctypes.ErrGRPCTooManyOps,
	api.KindDuplicateKey:   rpctypes.ErrGRPCDuplicateKey,
	api.KindNoSpace:        rpctypes.ErrGRPCNoSpace,
	api.KindOverloaded:     rpctypes.ErrGRPCRequestTooManyRequests,
	api.KindNoLeader:       rpctypes.ErrGRPCNoLeader,
	api.KindTimeout:        rpctypes.ErrGRPCTimeout,
	api.KindCorrupt:        rpctypes.ErrGRPCCorrupt,

	api.KindLoginFailed:      rpctypes.ErrGRPCAuthFailed,
	api.KindUnauthenticated:  rpctypes.ErrGRPCInvalidAuthToken, // see ErrNoToken
	api.KindPermissionDenied: rpctypes.ErrGRPCPermissionDenied,
	api.KindAuthNotEnabled:   rpctypes.ErrGRPCAuthNotEnabled,
	api.KindUserNotFound:     rpctypes.ErrGRPCUserNotFound,
	api.KindUserExists:       rpctypes.ErrGRPCUserAlreadyExist,
	api.KindRoleNotFound:     rpctypes.ErrGRPCRoleNotFound,
	api.KindRoleExists:       rpctypes.ErrGRPCRoleAlreadyExist,
	api.KindRoleNotGranted:   rpctypes.ErrGRPCRoleNotGranted,
	api.KindRangeNotGranted:  rpctypes.ErrGRPCPermissionNotGranted,
	api.KindRootNotFound:     rpctypes.ErrGRPCRootUserNotExist,
	api.KindRootWithoutRole:  rpctypes.ErrGRPCRootRoleNotExist,
	api.KindRootIsNeeded:     rpctypes.ErrGRPCInvalidAuthMgmt,
}

// ErrNoToken is the error for a call without a token while authentication is enabled.
var ErrNoToken = rpctypes.ErrGRPCUserEmpty

// kindCodes has the gRPC codes of the error kinds that have no counterpart in etcd.
var kindCodes = map[api.Kind]codes.Code{
	api.KindBadRequest:  codes.InvalidArgument,
	api.KindBadKey:      codes.InvalidArgument,
	api.KindTooLarge:    codes.InvalidArgument, // CheckSize has already returned etcd's error for requests that exceed etcd's limit
	api.KindUnavailable: codes.Unavailable,
	api.KindInternal:    codes.Internal,
}

// Error converts an error of the store to the gRPC error that an etcd client expects. If ctx has ended, it returns the context's
// error instead.
func Error(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if cause := ctx.Err(); cause != nil {
		return status.FromContextError(cause).Err()
	}
	var e *api.Error
	if !errors.As(err, &e) {
		if _, ok := status.FromError(err); ok {
			return err
		}
		return status.Error(codes.Unknown, err.Error())
	}
	if e.Kind == api.KindUnauthenticated && client.TokenOf(ctx) == "" {
		return ErrNoToken
	}
	if known, ok := kindErrors[e.Kind]; ok {
		return known
	}
	if e.Kind == api.KindQuotaExceeded { // not ErrGRPCNoSpace, which clients take for a cluster-wide alarm
		return status.Error(codes.ResourceExhausted, "kvorum: "+e.Error())
	}
	if code, ok := kindCodes[e.Kind]; ok {
		return status.Error(code, "kvorum: "+e.Message)
	}
	return status.Error(codes.Unknown, "kvorum: "+e.Error())
}
