package removals

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// leader has a schedule, and a state machine whose steps remove one key each.
type leader struct {
	t        *testing.T
	machine  *mvcc.Machine
	schedule Schedule
	stalled  []string // as of the last call of next
}

// newLeader creates buckets with the keys 0 to 9.
func newLeader(t *testing.T, buckets ...string) *leader {
	t.Helper()
	l := &leader{t: t, machine: must.In(t).Get(mvcc.Open(memstore.New(nil).State(), 0))}
	l.machine.ScaleBucketSteps(1)
	l.run(`change {found {version: 1 members {id: 1 name: "a"} voters: 1}}`)
	for r := l.machine.Published().Roster; r.Version < roster.Version; r = l.machine.Published().Roster {
		must.OK(t, l.apply(&command.Command{Op: &command.Command_Change{Change: must.In(t).Get(roster.NextVersion(r, r))}}))
	}
	for _, name := range buckets {
		l.run(`bucket_set {name: %q settings {}}`, name)
		for key := range 10 {
			l.run(`bucket_write {key: "/%s/%d"}`, name, key)
		}
	}
	return l
}

func (l *leader) apply(c *command.Command) error {
	entry := mvcc.Entry{Index: l.machine.Published().Index + 1, Term: 1, Time: 1e18, Commands: []*command.Command{c}}
	if err := must.In(l.t).Get(l.machine.Apply([]mvcc.Entry{entry})).Results[0][0].Err; err != nil {
		return err
	}
	return nil
}

// try applies a client's command, in the text format of protobuf.
func (l *leader) try(format string, args ...any) error {
	l.t.Helper()
	var c command.Command
	must.OK(l.t, prototext.Unmarshal(fmt.Appendf(nil, format, args...), &c))
	return l.apply(&c)
}

func (l *leader) run(format string, args ...any) {
	l.t.Helper()
	must.OK(l.t, l.try(format, args...))
}

// clientStep makes the next step of a stored purge, as its client does.
func (l *leader) clientStep(bucket string) {
	l.t.Helper()
	must.OK(l.t, l.apply(&command.Command{Op: &command.Command_BucketPurge{BucketPurge: l.machine.Published().Bucket(bucket).Purge}}))
}

// next returns the step that the schedule chooses at a time.
func (l *leader) next(second int) (c *command.Command) {
	c, l.stalled = l.schedule.Next(l.machine.Published(), time.Duration(second)*time.Second, false)
	return c
}

// step applies the step that the schedule chooses at a time, and describes it.
func (l *leader) step(second int) string {
	l.t.Helper()
	c := l.next(second)
	if c == nil {
		return "nothing"
	}
	must.OK(l.t, l.apply(c))
	switch purge := c.GetBucketPurge(); {
	case purge == nil:
		return "delete " + c.GetBucketDelete().Bucket
	case len(purge.To) > 0:
		return "probe " + purge.Bucket
	default:
		return "purge " + purge.Bucket
	}
}

func TestPurgeIsLeftToItsClientUntilThatPauses(t *testing.T) {
	l := newLeader(t, "b")
	l.run(`bucket_purge {bucket: "b" background: true}`)
	must.Equal(t, l.step(0), "nothing")
	l.clientStep("b")
	must.Equal(t, l.step(1), "nothing")
	must.Equal(t, l.step(2), "nothing")
	must.Equal(t, l.step(3), "probe b")

	l.clientStep("b") // the client's step was only slow
	must.Equal(t, l.step(9), "nothing")
	must.Equal(t, l.step(11), "probe b")
	for l.machine.Published().PurgeStep() != nil {
		must.Equal(t, l.step(11), "purge b")
	}

	for key := range 3 {
		l.run(`bucket_write {key: "/b/%d"}`, key)
	}
	l.run(`bucket_purge {bucket: "b" background: true}`)
	must.Equal(t, l.step(11), "nothing")
}

func TestEachBucketHasItsOwnTimer(t *testing.T) {
	l := newLeader(t, "active", "paused")
	l.run(`bucket_purge {bucket: "active" background: true}`)
	l.run(`bucket_purge {bucket: "paused" background: true}`)
	for second, want := range []string{"nothing", "nothing", "probe paused", "purge paused", "purge paused"} {
		must.Equal(t, l.step(second), want)
		l.clientStep("active")
	}
}

func TestRemovalsTakeTurns(t *testing.T) {
	l := newLeader(t, "a", "b", "c")
	l.run(`bucket_delete {bucket: "a"}`)
	l.run(`bucket_purge {bucket: "b" background: true bulk: true}`) // its first step has counted all entries
	l.run(`bucket_delete {bucket: "c"}`)
	for _, want := range []string{"delete a", "purge b", "delete c", "delete a", "purge b", "delete c"} {
		must.Equal(t, l.step(0), want)
	}
}

// The step of one bucket does not fit on the disk, so the leader omits it.
func TestRemovalWithoutProgressIsStalled(t *testing.T) {
	l := newLeader(t, "full", "other")
	l.run(`bucket_delete {bucket: "full"}`)
	l.run(`bucket_delete {bucket: "other"}`)
	omit := func(second int) string {
		return l.next(second).GetBucketDelete().GetBucket()
	}
	must.Equal(t, omit(0), "full")
	must.Equal(t, l.step(0), "delete other")
	must.Equal(t, omit(59), "full")
	must.Equal(t, len(l.stalled), 0)
	must.Equal(t, l.step(60), "delete other")
	must.DeepEqual(t, l.stalled, []string{"full"})

	must.Equal(t, l.step(60), "delete full")
	must.Equal(t, l.step(60), "delete other")
	must.Equal(t, len(l.stalled), 0)
}

// This test also ties the wording in refusal.go to that of the state machine.
func TestRefusalBlamesDiskSpaceOnlyIfThatIsTrue(t *testing.T) {
	const refusal = `unavailable: a deletion or purge of the bucket "b" is still removing keys: try again. If this lasts, `
	l := newLeader(t, "b")
	l.run(`bucket_delete {bucket: "b"}`)
	err := l.try(`put {key: "/b/9"}`)
	must.Equal(t, Refused(err), true)

	withSpace := Explain(err, func() bool { return false })
	must.Equal(t, withSpace.Error(), refusal+"run kvorum status")
	must.Equal(t, Refused(withSpace), true)
	withoutSpace := Explain(err, func() bool { return true })
	must.Equal(t, withoutSpace.Error(), refusal+"a node lacks disk space: add some, or run kvorum defrag --compact")

	must.Equal(t, Refused(api.Errorf(api.KindUnavailable, "this node is stopping")), false)
}
