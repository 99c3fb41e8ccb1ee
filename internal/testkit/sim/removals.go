package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// removalPoll is how often an idle leader looks for the step of a deletion or purge.
	removalPoll = 50 * ms
	// janitorKeys is the size of the janitor's bucket, and so the number of steps of its purges.
	janitorKeys = 6
)

// finishRemovals has every leader propose the steps of deletions and purges, as the storage node does.
func (w *world) finishRemovals() {
	for _, n := range w.nodes {
		if n.whole() && !n.paused && !n.removing {
			n.proposeRemovalStep()
		}
	}
	w.after(removalPoll, w.finishRemovals)
}

// proposeRemovalStep proposes one step after the other, for as long as one is due.
func (n *node) proposeRemovalStep() {
	n.removing = false
	if !n.role.Serving {
		return
	}
	c, _ := n.removals.Next(n.machine.Published(), time.Duration(n.now()), n.w.chance(50))
	if c == nil {
		return
	}
	n.removing = true
	n.w.report.LeaderSteps++
	n.call(func() {
		n.propose(c, &request{
			applied: func(mvcc.Result) { n.later(n.w.between(1, 20), n.proposeRemovalStep) },
			refuse:  func() { n.removing = false },
		})
	})
}

// abandonPurge sends only the first step of a purge when the faults have healed, so the leader must finish it.
func (b *bucketClients) abandonPurge() {
	if n := b.w.leader(); n != nil && capability.GuardedRemovals.In(b.w.roster()) {
		ask := &kvpb.BucketPurgeRequest{Bucket: b.name, Background: true}
		n.arrive(func() {
			n.propose(&command.Command{Op: &command.Command_BucketPurge{BucketPurge: ask}}, unheard())
		})
	}
}

// janitor is a client that purges its bucket in a loop, with a filter that matches none of the keys. It goes on after
// the faults have healed, until the other buckets have no removal left. Its bucket has the first name.
type janitor struct {
	*bucketClients
	healed int64 // when the janitor first saw that the run is ending
}

func (j *janitor) act() {
	w := j.w
	if w.ending && j.mayStop() {
		return
	}
	w.after(w.between(50, 150), j.act)
	n, p := w.leader(), w.judge.ref.machine.Published()
	if n == nil || !capability.GuardedRemovals.In(w.roster()) {
		return
	}
	c := &command.Command{}
	switch in := p.Bucket(j.name); {
	case in == nil:
		c.Op = &command.Command_BucketSet{BucketSet: &kvpb.BucketSetRequest{Name: j.name, Settings: &kvpb.BucketSettings{}}}
	case len(j.keys) < janitorKeys:
		put := &kvpb.PutRequest{Key: fmt.Append(nil, j.dir, len(j.keys), "/kept"), BucketOwned: true}
		c.Op = &command.Command_Put{Put: put}
	case in.Purge != nil:
		c.Op = &command.Command_BucketPurge{BucketPurge: in.Purge}
	default:
		c.Op = &command.Command_BucketPurge{BucketPurge: &kvpb.BucketPurgeRequest{Bucket: j.name, Filter: []byte(j.dir + "*/temporary"), Background: true}}
	}
	n.arrive(func() { n.propose(c, unheard()) })
}

// mayStop reports whether the other buckets' removals have finished, and fails the run if they take too long.
func (j *janitor) mayStop() bool {
	w := j.w
	if j.healed == 0 {
		j.healed = w.now
	}
	steps := w.judge.ref.machine.Published().RemovalSteps()
	i := slices.IndexFunc(steps, func(step *kvpb.BucketPurgeRequest) bool { return step.Bucket != j.name })
	if i >= 0 && w.now-j.healed > (2*serveMillis)*ms {
		w.fail("the removal %v does not finish while another bucket is being purged", steps[i])
	}
	const firstStepMillis = 1000 // until then, the first step of abandonPurge may be on its way
	return i < 0 && w.now-j.healed > firstStepMillis*ms
}

// endBuckets returns an error while a removal is in progress, or a key is left that one should have removed.
func (w *world) endBuckets() error {
	if steps := w.judge.ref.machine.Published().RemovalSteps(); len(steps) > 0 {
		return fmt.Errorf("the removals %v have not finished", steps)
	}
	for _, b := range w.buckets {
		if len(b.doomed) > 0 {
			return fmt.Errorf("the removals have left the keys %v", b.doomed)
		}
	}
	return nil
}
