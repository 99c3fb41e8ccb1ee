package mvcc

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/libs/core/store/memstore"
)

// TestRetentionAgainstModel makes random writes under rules that come, change and go, with
// limits so small that all work takes several steps, and compares all reads with the model.
// With even seeds, sweeps follow at once, and the rules must keep exactly what the model does.
// With odd ones they lag, and the rules may keep more. Then a second machine gets the same log
// in other batches, with crashes and snapshots, and must have the same rows and digests.
// The run then continues on a restored backup.
func TestRetentionAgainstModel(t *testing.T) {
	seeds := *retentionSeeds
	if testing.Short() {
		seeds /= 3
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := newRetentionRun(t, uint64(seed))
			for range 150 {
				r.step()
				r.check()
			}
			r.replicate()
			r.restore()
			for range 15 {
				r.step()
				r.check()
			}
			r.removeAll()
		})
	}
}

// retentionRun is one run of TestRetentionAgainstModel.
type retentionRun struct {
	*fixture
	g     *generator
	model *retentionModel
	exact bool // the machine has no work left after each step
	now   int64
	log   []loggedEntry
}

// loggedEntry is an entry, or a function that does what a bucket's command would.
type loggedEntry struct {
	Entry
	fill   func(*batch) error
	digest [32]byte
}

var somePrefixes = []string{"a", "a/", "a/1", "b", "\xff"}

func newRetentionRun(t *testing.T, seed uint64) *retentionRun {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 32)), revision: 1, model: newModel(modelWindow, 100)}
	l := defaultLimits
	l.dedupIDs, l.segmentKeys, l.cutKeys, l.foreseeKeys, l.foreseeAfter = modelWindow, 4, 4, 2, 0
	l.retention = retained.Limits{StepRows: 1 + g.IntN(5), CopyBytes: 1 + g.IntN(8), ScanRows: 1 + g.Int64N(40)}
	node := memstore.New(nil)
	m, err := open(node.State(), 0, l)
	if err != nil {
		t.Fatal(err)
	}
	r := &retentionRun{fixture: &fixture{m, t, node}, g: g, model: newRetentionModel(), exact: seed%2 == 0, now: 1e18}
	for range g.IntN(10) { // versions without a time
		r.entry(r.writes(1)...)
	}
	r.custom(func(b *batch) error { return b.found(&command.Roster{Members: []*command.Member{{Id: 7, Name: "a"}}}) })
	return r
}

func (r *retentionRun) must(err error) {
	if err != nil {
		r.t.Helper()
		r.t.Fatalf("at entry %d: %v", r.Published().Index, err)
	}
}

// entry applies commands, and returns the result of the last one.
func (r *retentionRun) entry(commands ...*command.Command) Result {
	e := Entry{Index: r.Published().Index + 1, Term: 1, Time: r.now, Commands: commands}
	applied, err := r.Apply([]Entry{e})
	r.must(err)
	r.applied(loggedEntry{Entry: e}, applied.Events)
	return applied.Results[0][len(commands)-1]
}

func (r *retentionRun) custom(fill func(*batch) error) {
	e := loggedEntry{Entry: Entry{Index: r.Published().Index + 1, Term: 1, Time: r.now}, fill: fill}
	events, err := e.applyTo(r.Machine)
	r.must(err)
	r.applied(e, events)
}

func (e *loggedEntry) applyTo(m *Machine) (events []*kvpb.Event, err error) {
	err = (&Loader{m: m}).entry(e.Index, e.Term, func(b *batch) error {
		b.advanceTime(e.Time)
		b.stamp = b.stampFor(&command.Command{})
		err := e.fill(b)
		if err == nil {
			err = b.commit()
		}
		events = b.events
		return err
	})
	return events, err
}

func (r *retentionRun) applied(e loggedEntry, events []*kvpb.Event) {
	p := r.Published()
	e.digest, r.g.revision = p.Digest, p.Revision
	r.log = append(r.log, e)
	r.model.add(events)
	r.node.State().Discard(p.DiscardTS)
	_, err := r.Trim(100)
	r.must(err)
}

func retainCommand(prefix string, versions, forMillis int64) *command.Command {
	return &command.Command{Op: &command.Command_Retain{Retain: &kvpb.RetainRequest{Prefix: []byte(prefix), Versions: versions, ForMillis: forMillis}}}
}

func purgeCommand(key, end []byte) *command.Command {
	return &command.Command{Op: &command.Command_Purge{Purge: &kvpb.PurgeRequest{Key: key, RangeEnd: end}}}
}

func sweepCommand() *command.Command {
	return &command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{}}}
}

func compactCommand(revision int64) *command.Command {
	return &command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: revision}}}
}

func (r *retentionRun) writes(n int) (commands []*command.Command) {
	for i := range n {
		c := r.g.command()
		if c.GetCompact() == nil { // the generator's model only has to suggest what can expire
			r.g.model.apply(proto.CloneOf(c), store.At(r.Published().Index+1, i))
		}
		for _, k := range c.GetExpire().GetKeys() {
			if kv := r.model.at(string(k.Key), r.g.revision); kv != nil {
				k.ModRevision = kv.ModRevision
			}
		}
		if put := c.GetPut(); put != nil && !put.IgnoreValue && r.g.chance(5) {
			put.Value = bytes.Repeat(put.Value, 3000) // too large for a version's own row
		}
		if c.MsgId != "" {
			c.RequestHash = command.Hash([]byte(c.String()))
		}
		if r.g.chance(20) && r.Published().Time != 0 {
			c.Note = fmt.Sprint("note ", r.g.IntN(100))
		}
		commands = append(commands, c)
	}
	return commands
}

func (r *retentionRun) step() {
	g := r.g
	r.now += int64(g.IntN(4)-1) * 1e6 // a leader's clock may go back
	if g.chance(2) {
		r.now += 100e6
	}
	age := func() int64 { return int64(g.IntN(2) * g.IntN(60)) }
	switch n := g.IntN(100); {
	case n < 8:
		r.retain(somePrefixes[g.IntN(len(somePrefixes))], int64(g.IntN(9)), age())
	case n < 11:
		name := ruleName{[]string{"a/", "b"}[g.IntN(2)], true}
		p := retained.Policy{Versions: int64(g.IntN(6)), MaxAgeMillis: age(), DeletedForMillis: age()}
		r.custom(func(b *batch) error { return b.setRule(name.prefix, true, p) })
		r.model.set(name, p, r.Published().Revision)
	case n < 13:
		r.purge(g.bounds(60))
	case n < 16:
		key := g.key()
		r.custom(func(b *batch) error {
			_, err := b.deleteRange(&kvpb.DeleteRangeRequest{Key: key})
			for _, v := range b.changes {
				v.purged = true
			}
			return err
		})
	case n < 30 && !r.exact:
		r.entry(append(r.writes(g.IntN(3)), sweepCommand())...)
	default:
		r.entry(r.writes(1 + g.IntN(5))...)
	}
	if r.model.sweep(r.Published().Time); r.exact {
		r.settle()
	}
}

func (r *retentionRun) retain(prefix string, versions, forMillis int64) {
	forMillis = min(forMillis, 100*versions)
	res := r.entry(append(r.writes(r.g.IntN(3)), retainCommand(prefix, versions, forMillis))...)
	name := ruleName{prefix: prefix}
	if (res.Err != nil) != (versions == 0 && r.model.rules[name] == nil) {
		r.t.Fatalf("retain %q %d: %v", prefix, versions, res.Err)
	}
	r.model.set(name, retained.Policy{Versions: versions, ReplacedForMillis: forMillis, DeletedForMillis: forMillis}, res.Revision)
}

func (r *retentionRun) purge(key, end []byte) {
	for from, steps := key, 0; len(from) > 0; steps++ {
		if from = r.entry(purgeCommand(from, end)).Response.(*kvpb.PurgeResponse).Next; steps > 500 {
			r.t.Fatalf("the purge of %q to %q does not end", key, end)
		}
	}
	r.model.purge(key, end)
	for name := range r.model.rules { // also if sweeps lag
		for _, k := range r.model.keys(key, end) {
			if list := r.list(name, k); len(list) > 1 {
				r.t.Fatalf("rule %v has %v after a purge", name, list)
			}
		}
	}
}

func (r *retentionRun) settle() {
	for steps := 0; r.Published().SweepDue(0); steps++ {
		if r.entry(sweepCommand()); steps > 1000 {
			r.t.Fatal("sweeps do not end")
		}
	}
	if p := r.Published(); p.DiscardTS != p.compactedTS {
		r.t.Fatalf("without work, compaction to %d is held back at %d", p.compactedTS, p.DiscardTS)
	}
}

// removeAll checks that no row outlives its rule.
func (r *retentionRun) removeAll() {
	for name := range r.model.rules {
		r.custom(func(b *batch) error { return b.setRule(name.prefix, name.bucket, retained.Policy{}) })
	}
	r.settle()
	if rows, rules := r.stateKeys(retained.PrefixRows), r.stateKeys(retained.PrefixRule); rows > 0 || rules > 1 {
		r.t.Errorf("%d rows and %d rules are left", rows, rules)
	}
}

// retentionRows are the rows of package retained as of an entry.
func retentionRows(t *testing.T, st store.State, index uint64) (rows []string) {
	view, err := st.Read(store.EndOf(index))
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	for _, prefix := range []byte{retained.PrefixRule, retained.PrefixRows} {
		it := view.Scan([]byte{prefix}, []byte{prefix + 1}, false)
		for it.Next() {
			rows = append(rows, fmt.Sprintf("%q=%q", it.Key(), it.Value()))
		}
		it.Close()
	}
	return rows
}

// replicate applies the log to another machine.
func (r *retentionRun) replicate() {
	node, checkpoint := memstore.New(nil), uint64(0)
	m, err := open(node.State(), 0, r.limits)
	for crashes := 0; err == nil && m.Published().Index < uint64(len(r.log)); {
		r.applySome(m)
		p := m.Published()
		if p.Digest != r.log[p.Index-1].digest {
			r.t.Fatalf("the digests of entry %d differ", p.Index)
		}
		switch n := r.g.IntN(100); {
		case n < 20:
			err, checkpoint = node.State().Sync(), p.Index
			node.State().Discard(p.DiscardTS)
		case n < 30 && crashes < 10:
			crashes, node = crashes+1, node.Crash(r.g.Rand)
			m, err = open(node.State(), checkpoint, r.limits)
		case n < 33:
			node, checkpoint = r.snapshot(node, p), p.Index
			m, err = open(node.State(), checkpoint, r.limits)
		}
	}
	r.must(err)
	last := r.Published().Index
	if got, want := retentionRows(r.t, node.State(), last), retentionRows(r.t, r.node.State(), last); !slices.Equal(got, want) {
		r.t.Fatalf("the replica has the rows\n%v\nnot\n%v", got, want)
	}
	r.fixture = &fixture{m, r.t, node}
	r.check()
}

func (r *retentionRun) applySome(m *Machine) {
	next := r.log[m.Published().Index:]
	if next[0].fill != nil {
		_, err := next[0].applyTo(m)
		r.must(err)
		return
	}
	var batch []Entry
	for _, e := range next[:min(len(next), 1+r.g.IntN(12))] {
		if e.fill != nil {
			break
		}
		batch = append(batch, e.Entry)
	}
	_, err := m.Apply(batch)
	r.must(err)
}

func (r *retentionRun) snapshot(from *memstore.Store, p *Published) *memstore.Store {
	view, err := from.State().Read(p.TS)
	r.must(err)
	defer view.Close()
	to := memstore.New(nil)
	r.must(view.Versions(func(m store.Mutation) error { return to.State().Write([]store.Mutation{m}) }))
	r.must(to.State().Sync())
	return to
}

func sameKeyValues(a, b []*kvpb.KeyValue) bool {
	return slices.EqualFunc(a, b, func(x, y *kvpb.KeyValue) bool { return proto.Equal(x, y) })
}
