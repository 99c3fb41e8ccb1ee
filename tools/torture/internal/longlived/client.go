package longlived

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Client is a connection over either protocol.
type Client interface {
	// commit applies the changes if the key of the first one has this version.
	commit(ctx context.Context, version int64, changes []change) (applied bool, err error)
	// list is a linearizable read.
	list(ctx context.Context, prefix string) (kvs []*kvpb.KeyValue, revision int64, err error)
	// watch delivers the events of each revision, starting at from, until deliver fails.
	watch(ctx context.Context, prefix string, from int64, deliver func([]*kvpb.KeyValue) error) error
	// newMutex starts a session, which lasts until ctx ends.
	newMutex(ctx context.Context, name string) (mutex, error)
}

// mutex is a lock with a session of its own.
type mutex interface {
	lock(ctx context.Context) error
	putIfHeld(ctx context.Context, c change) error
	Unlock(ctx context.Context) error
	close()
}

const sessionTTL = 5 * time.Second

// errViolation marks a result that no fault excuses. All other errors are retried, and fail
// the run only if the task stops making progress.
var errViolation = errors.New("wrong result")

func violationf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errViolation, fmt.Sprintf(format, args...))
}
