// Package removals has a node's decisions about the deletions of buckets and their purges in the background: which step
// the leader proposes next, and what a request that must wait for them is told. It has no I/O, so the simulator runs it too.
// Nothing here is replicated state. The states of a purge are drawn in libs/core/mvcc/internal/buckets/background.go.
package removals

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mutant"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

const (
	// takeoverAfter is how long a purge makes no progress before the leader continues it.
	takeoverAfter = 2 * time.Second
	// stalledAfter is how long a removal makes no progress before the leader reports it.
	stalledAfter = time.Minute
)

// Schedule chooses the steps that a leader proposes. The removals take turns in the order of their buckets, so
// none waits for the end of another. The zero value is ready to use. It is not safe for concurrent use.
type Schedule struct {
	running map[string]*removal // by bucket
	last    string              // the bucket that had the last turn
}

// removal is what the leader has seen of one bucket's deletion or purge.
type removal struct {
	next  *kvpb.BucketPurgeRequest // as in mvcc.Published.RemovalSteps
	since time.Duration            // when next last changed
	// probed says that the leader has proposed an empty step at this cursor, and taken that it has taken the purge over.
	probed, taken bool
}

// Next returns the step to propose, or nil if none is due. now is the time of a monotonic clock, and bulk allows large steps.
// The caller waits for the outcome of each step. A step that fails, or that the caller omits, has used its turn.
func (s *Schedule) Next(p *mvcc.Published, now time.Duration, bulk bool) *command.Command {
	steps := p.RemovalSteps()
	if mutant.Is(mutant.FirstRemovalOnly) {
		steps = steps[:min(1, len(steps))]
	}
	s.observe(steps, now)
	first := max(0, slices.IndexFunc(steps, func(next *kvpb.BucketPurgeRequest) bool { return next.Bucket > s.last }))
	for _, next := range slices.Concat(steps[first:], steps[:first]) {
		if c := s.running[next.Bucket].step(p.Bucket(next.Bucket), now, bulk); c != nil {
			s.last = next.Bucket
			return c
		}
	}
	return nil
}

// Stalled returns the buckets whose removal has made no progress for a minute, as of the last call of Next.
func (s *Schedule) Stalled(now time.Duration) (buckets []string) {
	for name, r := range s.running {
		if now-r.since >= stalledAfter {
			buckets = append(buckets, name)
		}
	}
	return buckets
}

// observe records the progress of the removals, and forgets those that have ended.
func (s *Schedule) observe(steps []*kvpb.BucketPurgeRequest, now time.Duration) {
	running := map[string]*removal{}
	for _, next := range steps {
		r := cmp.Or(s.running[next.Bucket], &removal{})
		if !proto.Equal(next, r.next) {
			samePurge := next.Before == r.next.GetBefore() && bytes.Equal(next.Filter, r.next.GetFilter())
			r = &removal{next: next, since: now, taken: r.taken && samePurge}
		}
		running[next.Bucket] = r
	}
	s.running = running
}

// step returns the command that continues a removal, or nil if it is left to its client. in is nil for a deleted bucket.
// The client of a stored purge adds up the counts of its steps, so the leader sends none while the client makes progress.
func (r *removal) step(in *kvpb.Bucket, now time.Duration, bulk bool) *command.Command {
	if in == nil {
		deletion := &kvpb.BucketDeleteRequest{Bucket: r.next.Bucket, From: bucket.Continue(r.next.Bucket), Bulk: bulk}
		return &command.Command{Op: &command.Command_BucketDelete{BucketDelete: deletion}}
	}
	purge := proto.CloneOf(r.next)
	purge.Bulk = bulk
	switch {
	case in.Purge == nil, r.taken: // a purge that is not stored was counted by its first step
	case now-r.since < takeoverAfter:
		return nil
	case !r.probed: // a slow step of the client may be in the log, and is applied before this empty one
		r.probed, purge.To = true, purge.From
	default:
		r.taken = true
	}
	return &command.Command{Op: &command.Command_BucketPurge{BucketPurge: purge}}
}
