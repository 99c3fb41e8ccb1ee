package client

import (
	"errors"

	"github.com/kvorum/kvorum/libs/api"
)

// Errors to compare with, as in errors.Is(err, client.ErrNotFound). The error
// itself is an *api.Error, whose fields tell more: errors.As.
var (
	// ErrNotFound: Get's key does not exist.
	ErrNotFound error = &api.Error{Kind: api.KindNotFound}
	// ErrCompareFailed: IfRevision did not hold, or an addition would cross its bound; ModRevision is the key's.
	ErrCompareFailed error = &api.Error{Kind: api.KindCompareFailed}
	// ErrCompacted: what was asked for is compacted; Compacted is the oldest
	// revision that can still be read.
	ErrCompacted error = &api.Error{Kind: api.KindCompacted}
	// ErrFutureRevision: the revision does not exist yet.
	ErrFutureRevision error = &api.Error{Kind: api.KindFutureRevision}
	// ErrLeaseNotFound: the lease does not exist, or a session was lost.
	ErrLeaseNotFound error = &api.Error{Kind: api.KindLeaseNotFound}
	// ErrLeaseExists: a lease with that id exists.
	ErrLeaseExists error = &api.Error{Kind: api.KindLeaseExists}
	// ErrNotHeld: the lock, leadership or place in the queue is not, or no
	// longer, the caller's.
	ErrNotHeld error = &api.Error{Kind: api.KindNotHeld}
	// ErrAlreadyHeld: the session has or awaits that name already.
	ErrAlreadyHeld error = &api.Error{Kind: api.KindAlreadyHeld}
	// ErrTooLarge: past a size limit, which the message names.
	ErrTooLarge error = &api.Error{Kind: api.KindTooLarge}
	// ErrTooManyOps: past api.MaxTxnOps, or the nodes' --max-txn-ops.
	ErrTooManyOps error = &api.Error{Kind: api.KindTooManyOps}
	// ErrDuplicateKey: a transaction writes a key twice.
	ErrDuplicateKey error = &api.Error{Kind: api.KindDuplicateKey}
	// ErrBadRequest: the request makes no sense.
	ErrBadRequest error = &api.Error{Kind: api.KindBadRequest}
	// ErrBadKey: the key is empty or longer than api.MaxKeyBytes.
	ErrBadKey error = &api.Error{Kind: api.KindBadKey}
	// ErrNoSpace: the disks are nearly full; delete and compact still work.
	ErrNoSpace error = &api.Error{Kind: api.KindNoSpace}
	// ErrQuotaExceeded: past the quota of a prefix, which the message names; deletes still work.
	ErrQuotaExceeded error = &api.Error{Kind: api.KindQuotaExceeded}
	// ErrOverloaded: the cluster was too busy until the context ended; nothing
	// was changed.
	ErrOverloaded error = &api.Error{Kind: api.KindOverloaded}
	// ErrNoLeader: there was no quorum until the context ended; nothing was
	// changed.
	ErrNoLeader error = &api.Error{Kind: api.KindNoLeader}
	// ErrTimeout: the context ended before an answer came, or a write could no longer be repeated
	// safely. A write may have taken effect or may still do so.
	ErrTimeout error = &api.Error{Kind: api.KindTimeout}
	// ErrUnavailable: nothing could be reached until the context ended; nothing
	// was changed.
	ErrUnavailable error = &api.Error{Kind: api.KindUnavailable}

	// ErrLoginFailed: the cluster does not know the user, or not with that password, token,
	// key or certificate.
	ErrLoginFailed error = &api.Error{Kind: api.KindLoginFailed}
	// ErrUnauthenticated: the cluster has users, and the client is none, or no longer.
	ErrUnauthenticated error = &api.Error{Kind: api.KindUnauthenticated}
	// ErrPermissionDenied: the user may not do this.
	ErrPermissionDenied error = &api.Error{Kind: api.KindPermissionDenied}
	// ErrAuthNotEnabled: everybody may do everything, and nobody needs a token.
	ErrAuthNotEnabled error = &api.Error{Kind: api.KindAuthNotEnabled}
	// ErrUserNotFound, ErrUserExists, ErrRoleNotFound and ErrRoleExists: there is no such
	// user or role, or there is one with that name.
	ErrUserNotFound error = &api.Error{Kind: api.KindUserNotFound}
	ErrUserExists   error = &api.Error{Kind: api.KindUserExists}
	ErrRoleNotFound error = &api.Error{Kind: api.KindRoleNotFound}
	ErrRoleExists   error = &api.Error{Kind: api.KindRoleExists}
	// ErrRoleNotGranted: the user does not have the role.
	ErrRoleNotGranted error = &api.Error{Kind: api.KindRoleNotGranted}
	// ErrRangeNotGranted: the role has no permission for exactly that span.
	ErrRangeNotGranted error = &api.Error{Kind: api.KindRangeNotGranted}
	// ErrRootNotFound and ErrRootWithoutRole: users cannot be enabled before there is a user
	// root with the role root. ErrRootIsNeeded: nor can that be changed afterwards.
	ErrRootNotFound    error = &api.Error{Kind: api.KindRootNotFound}
	ErrRootWithoutRole error = &api.Error{Kind: api.KindRootWithoutRole}
	ErrRootIsNeeded    error = &api.Error{Kind: api.KindRootIsNeeded}
	// ErrBucketExists: a bucket with that name exists, with other settings.
	ErrBucketExists error = &api.Error{Kind: api.KindBucketExists}
)

// modRevision is the mod revision that an error tells, 0 where it tells none.
func modRevision(err error) int64 {
	if e, ok := asError(err); ok {
		return e.ModRevision
	}
	return 0
}

func asError(err error) (*api.Error, bool) {
	var e *api.Error
	ok := errors.As(err, &e)
	return e, ok
}
