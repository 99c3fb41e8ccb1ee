package mvcc

import (
	flags "flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/testseed"
)

var (
	modelTime = flags.Duration("model.time", 0, "how long TestModel goes on drawing seeds")
	modelSeed = flags.Uint64("model.seed", 0, "the only seed of TestModel")
)

const (
	modelRuns    = 16
	modelEntries = 600 // of one run
	modelEpoch   = int64(1e18)
)

// TestModel tests all features together, on two replicas with the real storage engine and limits so
// small that everything takes several records, pages and steps. It draws commands of every type, and
// between them the events of modelEvents. Results and all kinds of reads must match the model.
func TestModel(t *testing.T) {
	var types []protoreflect.Name
	for i, fields := 0, commandOp().Fields(); i < fields.Len(); i++ {
		types = append(types, fields.Get(i).Name())
		if commandKinds[types[i]].draw == nil {
			t.Fatalf("the command %s cannot be drawn: add it to commandKinds and to the model", types[i])
		}
	}
	succeeded := map[protoreflect.Name]bool{}
	run := func(seed uint64) {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { newModelRun(t, seed, succeeded).run() }) {
			t.Fatalf("to repeat: go test ./internal/core/mvcc -run 'TestModel$' -model.seed %d (with -v, it prints the whole history)", seed)
		}
	}
	if *modelSeed != 0 {
		run(*modelSeed)
		return
	}
	seeds, end := testseed.New(t), time.Now().Add(*modelTime)
	missing := func(name protoreflect.Name) bool { return !succeeded[name] }
	for n := uint64(0); n < testseed.Runs(4, modelRuns) || n < modelRuns && slices.ContainsFunc(types, missing) || time.Now().Before(end); n++ {
		run(seeds.Uint64())
	}
	for _, name := range types {
		if missing(name) {
			t.Errorf("no command %s succeeded", name)
		}
	}
}

// modelEvents happen between entries, each with a chance in a thousand.
var modelEvents = []struct {
	name   string
	chance int
	do     func(r *modelRun)
}{
	{"read", 150, func(r *modelRun) { r.reader(r.leader).readAll() }},
	{"read an earlier state", 100, (*modelRun).readPast},
	{"replicate", 150, func(r *modelRun) { r.follower.apply(r.follower.index() + r.Uint64N(20)) }},
	{"change the leader", 15, (*modelRun).changeLeader},
	{"checkpoint", 40, func(r *modelRun) { r.anyNode().checkpoint() }},
	{"trim", 60, func(r *modelRun) { r.anyNode().trim() }},
	{"defragment", 8, func(r *modelRun) { r.anyNode().defragment() }},
	{"rebuild the key index", 8, func(r *modelRun) { r.anyNode().rebuildIndex() }},
	{"crash the leader", 8, func(r *modelRun) { r.leader.crash(); r.leader.catchUp() }},
	{"crash the follower", 5, func(r *modelRun) { r.follower.crash() }},
	{"transfer a snapshot", 5, func(r *modelRun) { r.follower.install(r.leader) }},
	{"sweep", 60, (*modelRun).sweep},
	{"space becomes low", 8, (*modelRun).fillDisk},
	{"space comes back", 40, (*modelRun).freeDisk},
	{"begin a backup", 30, (*modelRun).beginBackup},
	{"restore", 15, (*modelRun).restore},
}

// modelRun is one seed of TestModel.
type modelRun struct {
	*generator
	t                *testing.T
	limits           limits
	leader, follower *modelNode // the leader has applied the whole log
	base             uint64     // the index before the log
	log              []modelEntry
	time             int64
	space            Space
	operations       []modelOperation // that have further steps
	backup           *modelBackup
	past             *modelPast
	succeeded        map[protoreflect.Name]bool
	story            []string
}

// modelEntry is an entry with what it did when it was first applied.
type modelEntry struct {
	Entry
	results []Result
	digest  [32]byte
}

// modelOperation is a purge or the deletion of a bucket.
type modelOperation struct {
	next *command.Command
	modelStep
}

// modelPast is an earlier state that a reader still has.
type modelPast struct {
	modelReader
	// lastOfRevision: the next command made a revision, so this is how a bucket is read as of its own.
	lastOfRevision bool
}

func newModelRun(t *testing.T, seed uint64, succeeded map[protoreflect.Name]bool) *modelRun {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), model: newModel(modelWindow, modelLeaseKeys)}
	r := &modelRun{generator: g, t: t, limits: defaultLimits, base: 1, time: modelEpoch, succeeded: succeeded}
	g.model.leaseKeys = 1 + g.IntN(modelLeaseKeys) // larger leases end in parts
	r.limits.dedup.IDs, r.limits.leaseKeys = modelWindow, g.model.leaseKeys
	r.limits.largeLeaseKeys = modelLargeLeaseKeys
	r.limits.dedup.Growth = 0 // the model evicts at once
	r.limits.listingBytes = 8 << 10
	r.limits.purgeDelay = 4 * modelEpoch // marks are stored, but hide nothing: TestPurgesHideExactlyTheirValues has the model for that
	r.limits.purgeKeys = oneOf(g, 1, 2, 3, 4, bucketPurgeKeysMax)
	r.limits.retention = retention.WriteLimits{StepRows: oneOf(g, 1, 2, 3, 5, 50), CopyBytes: oneOf(g, 1, 20, 5000, retentionCopyBytes), ScanRows: 1 + g.Int64N(200)}
	r.limits.large.entryChanges, r.limits.large.partChanges = oneOf(g, 0, 0, 3, entryChangesMax), oneOf(g, 1, 2, 5, partChanges)
	t.Cleanup(func() {
		if testing.Verbose() && *modelSeed != 0 {
			t.Log(strings.Join(r.story, "\n"))
		} else if t.Failed() {
			t.Logf("the end of the history:\n%s", strings.Join(r.story[max(0, len(r.story)-40):], "\n"))
		}
	})
	r.tell("%d keys in a step, %+v", r.limits.purgeKeys, r.limits.retention)
	r.leader, r.follower = r.newNode("A"), r.newNode("B")
	r.leader.start()
	r.follower.start()
	return r
}

func (r *modelRun) tell(format string, args ...any) {
	r.story = append(r.story, fmt.Sprintf("%.250s", fmt.Sprintf(format, args...)))
}

func (r *modelRun) run() {
	for range modelEntries {
		r.drawEntry()
		for _, e := range modelEvents {
			if r.IntN(1000) < e.chance {
				r.tell("%s", e.name)
				e.do(r)
			}
		}
	}
	r.changeLeader()
	r.freeDisk()
	for _, name := range sortedRules(r.model) { // no row outlives its rule
		c := retainCommand(name.prefix, 0, 0)
		if name.bucket {
			c.Op = &command.Command_BucketDelete{BucketDelete: &kvpb.BucketDeleteRequest{Bucket: strings.Trim(name.prefix, "/")}}
		}
		r.entry(c)
	}
	r.sweep()
	if rows, rules := r.leader.rows(retention.PrefixRows), r.leader.rows(retention.PrefixRule); rows > 0 || rules > 1 {
		r.t.Errorf("%d retained rows and %d rules are left", rows, rules)
	}
}

func (r *modelRun) last() uint64 { return r.base + uint64(len(r.log)) }

func (r *modelRun) anyNode() *modelNode { return oneOf(r.generator, r.leader, r.follower) }

func (r *modelRun) reader(n *modelNode) modelReader {
	return modelReader{r.t, r.generator, r.model, n.m.Published()}
}

func (r *modelRun) changeLeader() {
	r.leader, r.follower = r.follower, r.leader
	r.leader.catchUp()
}

// sweep does what the leader does in the background.
func (r *modelRun) sweep() {
	for range 5000 {
		if c := r.nextSweep(); c != nil {
			r.entry(c)
		} else if c := r.leader.m.Published().QuotaStep(); c != nil {
			r.entry(c)
		} else if step := r.leader.m.Published().DeletionStep(); step != nil {
			r.entry(&command.Command{Op: &command.Command_BucketDelete{BucketDelete: step}})
		} else {
			return
		}
	}
	r.t.Fatal("the work in the background does not end")
}

// drawEntry advances the time, which may also go back, and applies the next step of an operation or new commands.
func (r *modelRun) drawEntry() {
	r.time += oneOf[int64](r.generator, -20, 0, 0, 1, 20, 20, 100, 100, 300) * 1e6
	if r.IntN(500) == 0 {
		r.time += int64(100 * 24 * time.Hour) // longer than deleted keys are kept
	}
	if n := len(r.operations); n > 0 && r.chance(40) {
		r.nextStep(r.IntN(n))
		return
	}
	r.apply(nil, oneOf(r.generator, 0, 1, 1, 1, 2, 3, 5, 12), r.anyCommand)
}

// nextStep continues an operation.
func (r *modelRun) nextStep(i int) {
	op := r.operations[i]
	r.operations = slices.Delete(r.operations, i, i+1)
	r.apply(&op.modelStep, 1, func() *command.Command { return r.sent(op.next, auth.System) })
}

// entry applies a command of the leader's own.
func (r *modelRun) entry(c *command.Command) {
	c.Principal = auth.System
	r.apply(nil, 1, func() *command.Command { return c })
}

// apply gives the leader and the model an entry of up to n commands. The model needs to be told
// how far a step has got, so a step ends its entry. After a command that removes versions in the
// background, it can predict none about buckets until it has observed which are gone.
func (r *modelRun) apply(step *modelStep, n int, draw func() *command.Command) {
	m, before := r.model, r.leader.m.Published()
	e := modelEntry{Index: r.last() + 1, Term: before.Term + r.Uint64N(10)/9, Time: r.time}
	var want []Result
	var last *command.Command
	for sweeping := false; n > 0 && last == nil; n-- {
		c := draw()
		if c.GetSweep() != nil && r.space.Low {
			c = r.nextSweep()
		}
		if c == nil || c.BucketRequest() != nil && sweeping || r.unpredictable(c) || m.usageUnknown(c) || !fits(r.t, before, c, r.space) {
			continue
		}
		sweeping = sweeping || c.GetSweep() != nil || c.GetBucketSet() != nil
		r.tell("entry %d at %d ms, revision %d: %v", e.Index, (e.Time-modelEpoch)/1e6, m.revision(), c)
		m.tick(e.Time)
		e.Commands = append(e.Commands, proto.CloneOf(c))
		if continued(c, nil) != nil {
			last = c
		} else {
			want = append(want, m.apply(c, store.At(e.Index, len(want))))
		}
	}
	r.log = append(r.log, e)
	applied := r.leader.applyFirst()
	got := applied.Results[0]
	if last != nil {
		want = append(want, r.step(last, step, store.At(e.Index, len(want)), got[len(want)], applied.Events))
	}
	m.tick(e.Time)
	m.age()
	for i, c := range e.Commands {
		if !resultFits(got[i], want[i]) {
			r.t.Fatalf("entry %d, %.500v:\n got %.1000v\nwant %.1000v", e.Index, c, fmt.Sprintf("%+v", got[i]), fmt.Sprintf("%+v", want[i]))
		}
		r.succeeded[typeOf(c)] = r.succeeded[typeOf(c)] || got[i].Err == nil
	}
	r.leader.checkApplied(before, applied)
	r.checkGrowth(e.Commands, applied)
	r.reader(r.leader).observe()
	if ask := last.GetBucketPurge(); ask != nil && len(got) == 1 && got[0].Err == nil && !got[0].Duplicate {
		if n := r.countEntries(before, ask.Bucket) - r.countEntries(r.leader.m.Published(), ask.Bucket); n != got[0].Response.(*kvpb.BucketPurgeResponse).Purged {
			r.t.Fatalf("the step has removed %d entries", n)
		}
	}
	if p := r.past; p != nil && p.p == before {
		p.lastOfRevision = len(got) > 0 && got[0].Revision > before.Revision
	}
	made := slices.IndexFunc(got, func(res Result) bool { return res.Revision == m.revision() })
	r.follow(applied.Events, len(applied.Events) > 0 && made == len(got)-1)
}

func (r *modelRun) countEntries(p *Published, bucket string) int64 {
	page, err := p.BucketEntries(&kvpb.BucketEntriesRequest{Bucket: bucket, Limit: 1, Count: true})
	must(r.t, err)
	return page.Count
}

// unpredictable: while a bucket counts its adopted keys, it may refuse another time to live. Nor does the
// model have keys that change without a revision: TestBucketTTLChanges covers those. And it does not know
// how far a deletion has got: see TestRemovalIsOneChange.
func (r *modelRun) unpredictable(c *command.Command) bool {
	set, p := c.GetBucketSet(), r.leader.m.Published()
	if c.BucketRequest() == nil && capability.GuardedRemovals.In(r.model.roster) {
		return slices.ContainsFunc(auth.OfCommand(c), r.model.awaitsDeletion)
	}
	rule := p.rules.Find(bucketRule(set.GetName()).prefix, true)
	if b := r.model.bucket(set.GetName()); b != nil && r.model.roster.Version >= 5 {
		return set.Settings.TtlMillis != b.bucket.Settings.TtlMillis && len(r.model.current().keys(bucket.Range(set.Name))) > 0
	}
	return rule != nil && rule.Adopting() && set.Settings.TtlMillis != rule.MaxAgeMillis
}

// continued returns the step of an operation that begins at from, or nil for other commands.
func continued(c *command.Command, from []byte) *command.Command {
	switch c = proto.CloneOf(c); op := c.Op.(type) {
	case *command.Command_Purge:
		op.Purge.Key = from
	case *command.Command_BucketPurge:
		op.BucketPurge.From = from
	case *command.Command_BucketDelete:
		op.BucketDelete.From = from
	default:
		return nil
	}
	return c
}

// step gives the model a step that the leader has applied. s is nil for the first one.
func (r *modelRun) step(c *command.Command, s *modelStep, ts store.TS, res Result, events []*kvpb.Event) Result {
	if s == nil {
		s = &modelStep{began: r.model.revision(), first: c.GetPurge().GetKey()}
	}
	s.next, s.deleted, s.adopted = nil, nil, 0
	if resp, ok := res.Response.(interface{ GetNext() []byte }); ok {
		s.next = resp.GetNext()
	}
	for _, e := range events {
		if e.Kv.ModRevision > r.model.revision() {
			s.deleted = append(s.deleted, string(e.Kv.Key))
		}
	}
	name := bucketRule(c.GetBucketPurge().GetBucket() + c.GetBucketDelete().GetBucket())
	if rule := r.leader.m.Published().rules.Find(name.prefix, true); rule != nil {
		s.since = rule.Since.Revision
	}
	r.tell("  %v %v, deleted %q", res.Response, res.Err, s.deleted)
	want := r.model.applyStep(c, ts, s)
	if ask := c.GetBucketPurge(); ask != nil && len(ask.From)+len(s.next) == 0 && res.Err == nil && !res.Duplicate && res.Response.(*kvpb.BucketPurgeResponse).Adopted != s.adopted {
		s.wrong = fmt.Sprintf("%d keys are adopted", s.adopted)
	}
	if s.wrong != "" {
		r.t.Fatalf("the step %v: %s", c, s.wrong)
	}
	if len(s.next) > 0 && !res.Duplicate {
		r.operations = append(r.operations, modelOperation{continued(c, s.next), *s})
	}
	return want
}

// readPast reads a state after later ones have been published and read, and then keeps the newest.
func (r *modelRun) readPast() {
	now := r.reader(r.leader)
	now.buckets()
	if past := r.past; past != nil {
		g := *r.generator
		past.g, g.model = &g, past.m
		past.readAll()
		for _, name := range someBuckets {
			b, still := past.m.bucket(name), r.model.bucket(name)
			if b != nil && still != nil && still.bucket.Id == b.bucket.Id && past.lastOfRevision && past.m.revision() >= r.model.compacted {
				modelReader{r.t, &g, past.m, now.p}.bucketEntries(b, &kvpb.BucketEntriesRequest{Bucket: b.bucket.Name, Revision: past.m.revision(), Limit: 3})
			}
		}
	}
	now.m = now.m.clone()
	r.past = &modelPast{modelReader: now}
}
