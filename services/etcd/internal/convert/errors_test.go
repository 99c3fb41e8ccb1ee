package convert

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// golden is what clients of etcd match on, for every kind of error of the store.
var golden = map[api.Kind]string{
	api.KindNotFound:         "InvalidArgument etcdserver: key not found",
	api.KindCompareFailed:    "Unknown kvorum: compare_failed: why",
	api.KindCompacted:        "OutOfRange etcdserver: mvcc: required revision has been compacted",
	api.KindFutureRevision:   "OutOfRange etcdserver: mvcc: required revision is a future revision",
	api.KindLeaseNotFound:    "NotFound etcdserver: requested lease not found",
	api.KindLeaseExists:      "FailedPrecondition etcdserver: lease already exists",
	api.KindNotHeld:          "Unknown kvorum: not_held: why",
	api.KindAlreadyHeld:      "Unknown kvorum: already_held: why",
	api.KindTooLarge:         "InvalidArgument kvorum: why",
	api.KindTooManyOps:       "InvalidArgument etcdserver: too many operations in txn request",
	api.KindDuplicateKey:     "InvalidArgument etcdserver: duplicate key given in txn request",
	api.KindBadRequest:       "InvalidArgument kvorum: why",
	api.KindBadKey:           "InvalidArgument kvorum: why",
	api.KindUnknownOperation: "Unknown kvorum: unknown_operation: why",
	api.KindNoSpace:          "ResourceExhausted etcdserver: mvcc: database space exceeded",
	api.KindOverloaded:       "ResourceExhausted etcdserver: too many requests",
	api.KindNoLeader:         "Unavailable etcdserver: no leader",
	api.KindTimeout:          "Unavailable etcdserver: request timed out",
	api.KindCorrupt:          "DataLoss etcdserver: corrupt cluster",
	api.KindUnavailable:      "Unavailable kvorum: why",
	api.KindInternal:         "Internal kvorum: why",

	api.KindLoginFailed:      "InvalidArgument etcdserver: authentication failed, invalid user ID or password",
	api.KindUnauthenticated:  "InvalidArgument etcdserver: user name is empty",
	api.KindPermissionDenied: "PermissionDenied etcdserver: permission denied",
	api.KindAuthNotEnabled:   "FailedPrecondition etcdserver: authentication is not enabled",
	api.KindUserNotFound:     "FailedPrecondition etcdserver: user name not found",
	api.KindUserExists:       "FailedPrecondition etcdserver: user name already exists",
	api.KindRoleNotFound:     "FailedPrecondition etcdserver: role name not found",
	api.KindRoleExists:       "FailedPrecondition etcdserver: role name already exists",
	api.KindRoleNotGranted:   "FailedPrecondition etcdserver: role is not granted to the user",
	api.KindRangeNotGranted:  "FailedPrecondition etcdserver: permission is not granted to the role",
	api.KindRootNotFound:     "FailedPrecondition etcdserver: root user does not exist",
	api.KindRootWithoutRole:  "FailedPrecondition etcdserver: root user does not have root role",
	api.KindRootIsNeeded:     "InvalidArgument etcdserver: invalid auth management",
	api.KindBucketExists:     "Unknown kvorum: bucket_exists: why",
	api.KindQuotaExceeded:    "ResourceExhausted kvorum: quota_exceeded: why",
}

func text(err error) string {
	s := status.Convert(err)
	return fmt.Sprint(s.Code(), " ", s.Message())
}

// The protocol document lists all kinds: one that is added there needs an answer
// here.
func TestErrorsOfEveryKind(t *testing.T) {
	protocol := must.ReadFile(t, "../../../../libs/api/ERRORS.md")
	rows := regexp.MustCompile("(?m)^\\| `([a-z_]+)` \\| \\d{3} \\|").FindAllSubmatch(protocol, -1)
	if len(rows) != len(golden) {
		t.Errorf("%d kinds in the document, %d here", len(rows), len(golden))
	}
	for _, row := range rows {
		kind := api.Kind(row[1])
		// Errors come wrapped where a context ended as well.
		err := fmt.Errorf("%w (more)", api.Errorf(kind, "why"))
		if got := text(Error(context.Background(), err)); got != golden[kind] {
			t.Errorf("%s: %s, want %q", kind, got, golden[kind])
		}
	}
}

func TestErrorsOfContexts(t *testing.T) {
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	late, cancel := context.WithDeadline(context.Background(), time.Unix(0, 0))
	defer cancel()
	unanswered := api.Errorf(api.KindTimeout, "no answer")
	for want, got := range map[string]error{
		"Canceled context canceled":                  Error(canceled, unanswered),
		"DeadlineExceeded context deadline exceeded": Error(late, unanswered),
		"OK ":                               Error(canceled, nil),
		"Unknown what":                      Error(context.Background(), errors.New("what")),
		"Unavailable etcdserver: no leader": Error(context.Background(), rpctypes.ErrGRPCNoLeader),
		"Aborted another":                   Error(context.Background(), status.Error(codes.Aborted, "another")),
	} {
		if text(got) != want {
			t.Errorf("%s, want %s", text(got), want)
		}
	}
}
