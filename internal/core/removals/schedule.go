// Package removals has a node's decisions about removals, which are the deletions of buckets and their purges in the background.
// It decides which step the leader proposes next, and which error a request gets that must wait for a removal. The package does
// no I/O, so the simulator runs it too. Nothing here is replicated state. The states of a purge are drawn in
// internal/core/mvcc/internal/buckets/background.go.
package removals

import (
	"bytes"
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// takeoverAfter is how long a purge that its client drives may make no progress before the leader continues it.
	takeoverAfter = 2 * time.Second
	// stalledAfter is how long a bucket's deletion or purge may make no progress before the leader reports it.
	stalledAfter = time.Minute
)

// Schedule chooses which step of the buckets' deletions and purges a leader proposes next. It serves them round-robin, so none
// waits for the end of another. The zero value is ready to use. It is not safe for concurrent use.
type Schedule struct {
	running map[string]*removal // by bucket
	turn    int                 // counts the steps that Next has returned
}

// removal is what the leader has seen of one bucket's deletion or purge.
type removal struct {
	next  *kvpb.BucketPurgeRequest // the request for the next step, from mvcc.Published.RemovalSteps
	since time.Duration            // when the field next last changed
	// probed says that the leader has proposed an empty step at the purge's current cursor, to wait for a step of the client that
	// may be in the log. taken says that the leader has taken the purge over from its client.
	probed, taken bool
}

// Next returns the step to propose, or nil if none is due. It also returns the buckets whose deletion or purge has made no
// progress for a minute. now is the time of a monotonic clock, and bulk allows large steps.
//
// The caller waits for the outcome of each step. The round-robin moves on to the next bucket even if a step fails, or if the
// caller does not propose it.
func (s *Schedule) Next(p *mvcc.Published, now time.Duration, bulk bool) (step *command.Command, stalled []string) {
	steps := p.RemovalSteps()
	if mutant.Is(mutant.FirstRemovalOnly) {
		steps = steps[:min(1, len(steps))]
	}
	var due []*removal
	running := map[string]*removal{}
	for _, next := range steps {
		r := cmp.Or(s.running[next.Bucket], &removal{})
		if !proto.Equal(next, r.next) {
			samePurge := next.Before == r.next.GetBefore() && bytes.Equal(next.Filter, r.next.GetFilter())
			r = &removal{next: next, since: now, taken: r.taken && samePurge}
		}
		running[next.Bucket] = r
		// The client of a purge that is stored in the bucket's row adds up the numbers of entries that its own steps remove. So
		// the leader proposes no step of that purge while the client makes progress.
		if p.Bucket(next.Bucket).GetPurge() == nil || r.taken || now-r.since >= takeoverAfter {
			due = append(due, r)
		}
		if now-r.since >= stalledAfter {
			stalled = append(stalled, next.Bucket)
		}
	}
	s.running = running
	if len(due) == 0 {
		return nil, stalled
	}
	r := due[s.turn%len(due)]
	s.turn++
	return r.step(p, bulk), stalled
}

// step returns the command that continues a removal.
func (r *removal) step(p *mvcc.Published, bulk bool) *command.Command {
	in := p.Bucket(r.next.Bucket)
	if in == nil {
		deletion := &kvpb.BucketDeleteRequest{Bucket: r.next.Bucket, From: bucket.Continue(r.next.Bucket), Bulk: bulk}
		return &command.Command{Op: &command.Command_BucketDelete{BucketDelete: deletion}}
	}
	purge := proto.CloneOf(r.next)
	purge.Bulk = bulk
	if in.Purge != nil && !r.probed && !r.taken {
		// First propose an empty step. If a slow step of the client is still in the log, it is applied before this one.
		r.probed, purge.To = true, purge.From
	} else {
		r.taken = true
	}
	return &command.Command{Op: &command.Command_BucketPurge{BucketPurge: purge}}
}
