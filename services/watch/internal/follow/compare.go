package follow

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// ReplacedError says that the store no longer has a revision that the fan-out has read from it.
type ReplacedError struct{ Revision int64 }

func (e *ReplacedError) Error() string {
	return fmt.Sprintf("the store has gone back from revision %d, as after a restore of its volumes: save a backup and restore it, so that all clients notice", e.Revision)
}

// Snapshot returns the snapshot of the in-memory event log from which to answer a request. If the log may be outdated (see
// fanout.Freshness), it is first compared with the store.
func (f *Reader) Snapshot(ctx context.Context) (*fanout.Snapshot, error) {
	if err := f.compare(ctx); err != nil {
		return nil, api.Errorf(api.KindUnavailable, "the fan-out cannot tell whether it is current: try again (%v)", err)
	}
	s, _ := f.Latest()
	return s, nil
}

// Admit records a node's poll, and reports whether the poll may be answered. If not, Admit starts comparing the in-memory event
// log with the store, so that a later poll can be answered.
func (f *Reader) Admit(ctx context.Context, poll delivery.Poll) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	if !f.freshness.Admits(poll, now) {
		go func() { _ = f.compare(ctx) }() // the next poll tries again
		return false
	}
	if poll.Stream != 0 {
		f.demand.SawWatchers(now)
	}
	if poll.HasLeader {
		f.demand.SawLeader(now)
	}
	return true
}

func (f *Reader) inDoubt() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.freshness.InDoubt()
}

// compare makes the Reader resume if it has paused reading events. If the in-memory event log may be outdated, compare then
// compares the log with the store: see fanout.Freshness.
func (f *Reader) compare(ctx context.Context) error {
	f.Hurry()
	if !f.inDoubt() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	select {
	case f.comparing <- struct{}{}:
		defer func() { <-f.comparing }()
	case <-limited.Done():
		return limited.Err()
	}
	if !f.inDoubt() {
		return nil
	}
	began := f.now()
	s, _ := f.Latest()
	page, err := f.peek(ctx)
	if own := s.Through().Revision; err == nil && page.Revision < own {
		err = f.checkExists(ctx, own)
	}
	if err != nil {
		return err
	}
	f.update(page, func() {})
	// Wait until the Reader has read the events that were committed while it paused. If the wait times out, the lag has another
	// cause, and the comparison with the store still counts as done.
	wait.Until(limited, func() bool {
		s, _ := f.Latest()
		return !position.End(page.Revision).After(s.Through())
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.freshness.Compared(began)
	return nil
}

// checkExists makes a linearizable read at a revision. If the store does not have that revision, it stops this replica of the
// fan-out with a ReplacedError.
func (f *Reader) checkExists(ctx context.Context, revision int64) error {
	ctx, done := f.limit.Apply(ctx, Timeout)
	defer done()
	body, _ := proto.Marshal(&kvpb.RangeAtRequest{Revision: revision}) // cannot fail: the request has only a number
	reply, err := f.Delegate.RequestMsgWithContext(ctx, &nats.Msg{
		Subject: natsbus.As(auth.System) + api.SubjectRangeAt, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Data: body,
	})
	if err != nil {
		return err
	}
	e := api.ParseError(reply.Header, reply.Data)
	if e == nil || e.Kind == api.KindCompacted {
		return nil
	}
	if e.Kind == api.KindFutureRevision {
		f.Nodes.Fail(&ReplacedError{revision})
	}
	return e
}
