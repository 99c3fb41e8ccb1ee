package events

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/testseed"
)

// proof is the type of FeedOptions.Unchanged.
type proof = func(p *mvcc.Published, key, end []byte, after api.Position) (bool, error)

// After any writes, compactions, restarts, snapshots and restores, a resumed watch gets exactly the events that a watch without an
// interruption has got, or it ends as compacted. It resumes if its range has not changed and the node should have a proof. It gets no
// value that was purged a minute ago, and a purge ends it only for such a value.
func TestResumedWatchesAgainstModel(t *testing.T) {
	rng, proven, hidden := testseed.New(t), 0, 0
	for range testseed.Runs(20, 200) {
		m := newModel(t, rng, nil)
		if err := m.run(); err != nil {
			t.Fatalf("%v, after:\n%s", err, strings.Join(m.story, "\n"))
		}
		proven, hidden = proven+m.proven, hidden+m.hidden
	}
	if hidden == 0 {
		t.Error("no watch had to be refused a purged value")
	}
	if proven < 100 {
		t.Errorf("only %d watches had to resume across a compaction", proven)
	}
}

func TestModelFindsWrongProofs(t *testing.T) {
	faults := map[string]func(right proof) proof{
		"deletes are forgotten": func(proof) proof {
			return func(p *mvcc.Published, key, end []byte, after api.Position) (bool, error) {
				put, err := p.Range(&kvpb.RangeRequest{Key: key, RangeEnd: end, Revision: p.Compacted, MinModRevision: after.Revision + 1})
				return len(put.GetKvs()) == 0 && roster.GapAt(p.Roster, after.Revision) == nil, err
			}
		},
		"the first missed revision is overlooked": func(right proof) proof {
			return func(p *mvcc.Published, key, end []byte, after api.Position) (bool, error) {
				return right(p, key, end, api.End(after.Revision+1))
			}
		},
		"there is never a proof": func(proof) proof {
			return func(*mvcc.Published, []byte, []byte, api.Position) (bool, error) { return false, nil }
		},
	}
	for name, fault := range faults {
		rng, found := testseed.New(t), false
		for i := 0; i < 100 && !found; i++ {
			found = newModel(t, rng, fault).run() != nil
		}
		if !found {
			t.Errorf("the model has not noticed that %s", name)
		}
	}
}

// model is a cluster of two replicas: a leader that never fails, and the node at which watches resume.
type model struct {
	t     *testing.T
	rng   *rand.Rand
	fault func(proof) proof // nil: none
	story []string          // the steps so far

	events []*kvpb.Event // all events of the store, as the leader has published them
	gaps   [][2]int64    // the revisions strictly between these were skipped by restores
	log    []mvcc.Entry
	leader modelReplica
	backup []*kvpb.BackupPage // nil: none

	waited   time.Duration         // how far the clock is ahead of one second for each entry
	purgedAt map[*kvpb.Event]int64 // when the values of puts were purged
	hidden   int                   // how many watches had to be refused a purged value

	node    modelReplica
	dir     string
	files   [][]byte // every version of the node's deletesFile, after an empty one
	history *History
	deletes *CompactedDeletes
	feed    *Feed

	// The node must have a proof for watches that have seen the revision since, unless it has lost something after its last
	// complete checkpoint.
	since  int64
	lost   bool
	proven int // how many watches needed a proof
}

type modelReplica struct {
	*mvcc.Machine
	disk    *memstore.Store
	durable uint64 // the index of the last checkpoint
}

var (
	modelKeys  = []string{"/a", "/a/1", "/a/2", "/a/b/1", "/b/1", "/b/2", "/c/1", "/d/\xff", "/e/" + strings.Repeat("long", 100)}
	discardLog = slog.New(slog.DiscardHandler)
)

func newModel(t *testing.T, rng *rand.Rand, fault func(proof) proof) *model {
	m := &model{t: t, rng: rng, fault: fault, dir: t.TempDir(), files: [][]byte{nil}, purgedAt: map[*kvpb.Event]int64{}}
	m.leader, m.node = m.open(memstore.New(nil), 0), m.open(memstore.New(nil), 0)
	m.start()
	founders := &command.Roster{Version: 1, Members: []*command.Member{{Id: 1, Name: "a", Incarnation: rng.Uint64()}}, Voters: []uint64{1}}
	m.commit(&command.Command{Op: &command.Command_Change{Change: &command.Change{Change: &command.Change_Found{Found: founders}}}})
	for r := m.state().Roster; r.GetVersion() < roster.Unreleased; r = m.state().Roster {
		raise := &command.Raise{Version: r.GetVersion() + 1, Changes: r.GetChanges()}
		m.commit(&command.Command{Op: &command.Command_Change{Change: &command.Change{Change: &command.Change_Raise{Raise: raise}}}})
		if m.state().Roster.GetVersion() != raise.GetVersion() {
			t.Fatalf("the cluster has not reached version %d", raise.GetVersion())
		}
	}
	m.commit(m.parse(`bucket_set {name: "b"}`))
	m.catchUp()
	return m
}

func (m *model) state() *mvcc.Published { return m.leader.Published() }

func (m *model) tell(format string, args ...any) {
	m.story = append(m.story, fmt.Sprintf("%d: ", m.state().Revision)+fmt.Sprintf(format, args...))
}

func pick[T any](m *model, choices ...T) T { return choices[m.rng.IntN(len(choices))] }

// run takes random steps, and resumes watches after each.
func (m *model) run() error {
	for range 60 {
		switch n := m.rng.IntN(100); {
		case n < 42:
			m.write()
		case n < 44:
			m.wait()
		case n < 47: // random writes seldom leave a purged value in the history for that long
			m.commit(m.parse(`put {key: "/b/1" value: "%d"}`, m.rng.Uint32()))
			m.commit(m.parse(`bucket_write {key: "/b/1" operation: PURGE}`))
			m.wait()
		case n < 60:
			m.compact()
		case n < 75:
			m.checkpoint(checkpointSteps)
		case n < 80:
			m.tell("the events leave the memory")
			m.feed.Reset(m.state().Revision, m.state().Compacted)
		case n < 90:
			m.restart()
		case n < 93:
			m.runEarlierRelease()
		case n < 96:
			m.installSnapshot()
		case m.backup == nil:
			m.takeBackup()
		default:
			m.restore()
		}
		m.catchUp()
		if m.rng.IntN(3) == 0 { // not always, because a proof also updates the summary of deletes
			if err := m.resumeWatches(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *model) parse(format string, args ...any) *command.Command {
	c, text := new(command.Command), fmt.Sprintf(format, args...)
	must.OK(m.t, prototext.Unmarshal([]byte(text), c))
	m.tell("%.100s", text)
	return c
}

// write commits an entry with random commands. Some of them fail or change nothing.
func (m *model) write() {
	var commands []*command.Command
	for range 1 + m.rng.IntN(3) {
		commands = append(commands, m.randomCommand())
	}
	m.commit(commands...)
}

func (m *model) randomCommand() *command.Command {
	key, other, value := pick(m, modelKeys...), pick(m, modelKeys...), fmt.Sprint(m.rng.Uint32())
	switch m.rng.IntN(16) {
	case 0, 1:
		return m.parse(`delete_range {key: %q}`, key)
	case 2:
		return m.parse(`delete_range {key: %q range_end: %q}`, key[:2], key[:2]+"0")
	case 3:
		return m.parse(`txn {success {put {key: %q value: %q}} success {delete_range {key: %q range_end: "/b"}}}`, key, value, other[:2])
	case 4:
		return m.parse(`lease_grant {id: 1 ttl_millis: 60000}`)
	case 5:
		return m.parse(`put {key: %q value: %q lease: 1}`, key, value)
	case 6:
		return m.parse(`lease_revoke {id: 1}`)
	case 7:
		return m.parse(`bucket_write {key: %q operation: %s}`, pick(m, "/b/1", "/b/2"), pick(m, "DELETE", "PURGE"))
	case 8:
		return m.parse("%s", pick(m, `bucket_purge {bucket: "b"}`, `purge {key: "/" range_end: "0"}`))
	case 9, 10, 11:
		return m.parse(`put {key: %q value: %q}`, key, value)
	}
	return m.parse(`put {key: "/z" value: %q}`, value)
}

func (m *model) compact() {
	m.commit(m.parse(`compact {revision: %d}`, max(1, m.state().Revision-m.rng.Int64N(4))))
}

// commit applies an entry on the leader. The node applies it in catchUp.
func (m *model) commit(commands ...*command.Command) {
	index := m.state().Index + 1
	m.log = append(m.log, mvcc.Entry{Index: index, Term: 1, Time: 1e18 + int64(index)*int64(time.Second) + int64(m.waited), Commands: commands})
	applied := m.apply(m.leader, m.log[len(m.log)-1])
	m.events = append(m.events, applied.Events...)
	for i, c := range commands {
		m.recordPurge(c, applied.Results[0][i])
	}
}

func (m *model) apply(r modelReplica, e mvcc.Entry) *mvcc.Applied {
	e.Commands = slices.Clone(e.Commands)
	for i, c := range e.Commands {
		e.Commands[i] = proto.CloneOf(c)
	}
	return must.In(m.t).Get(r.Apply([]mvcc.Entry{e}))
}

func (m *model) catchUp() {
	for _, e := range m.log {
		if e.Index > m.node.Published().Index {
			applied := m.apply(m.node, e).Events
			p := m.node.Published()
			m.feed.Add(applied, p.Revision, p.Compacted, p.Unlisted.Revision)
		}
	}
}

func (m *model) open(disk *memstore.Store, index uint64) modelReplica {
	return modelReplica{must.In(m.t).Get(mvcc.Open(disk.State(), index)), disk, index}
}

// start puts the parts of the node together, as its process does.
func (m *model) start() {
	p := m.node.Published()
	m.history = NewHistory(p.Horizon(), NewFollowers(), discardLog)
	m.deletes = OpenCompactedDeletes(m.dir, p, discardLog)
	m.startFeed()
}

func (m *model) startFeed() {
	unchanged := m.deletes.Unchanged
	if m.fault != nil {
		unchanged = m.fault(unchanged)
	}
	m.feed = feedOf(m.t, m.node.Machine, m.history.Events, unchanged)
}

const checkpointSteps = 3

// checkpoint takes the first steps of a checkpoint on the node, in the order of package maintenance.
func (m *model) checkpoint(steps int) {
	m.tell("%d steps of a checkpoint", steps)
	p := m.node.Published()
	if steps > 0 {
		m.sync(&m.node)
		m.node.disk.State().Discard(m.history.Release(p.Horizon(), Disk{}, time.Time{}).DiscardTS)
	}
	if steps > 1 {
		must.OK(m.t, m.deletes.Save(p, p.Compacted))
		if file, err := os.ReadFile(m.deletesPath()); err == nil {
			m.files = append(m.files, file)
		}
	}
	if steps > 2 {
		m.trim(m.node)
		if m.lost {
			m.since, m.lost = p.Compacted, false
		}
	}
}

func (m *model) deletesPath() string { return filepath.Join(m.dir, deletesFile) }

func (m *model) sync(r *modelReplica) {
	must.OK(m.t, r.disk.State().Sync())
	r.durable = r.Published().Index
}

func (m *model) trim(r modelReplica) {
	r.disk.State().Discard(r.Published().DiscardTS)
	must.OK(m.t, must.Err(r.Trim(1<<20)))
}

// restart stops or kills the node, possibly during a checkpoint. Sometimes its file is then lost, stale or corrupt.
func (m *model) restart() {
	m.checkpoint(m.rng.IntN(checkpointSteps + 1))
	if m.rng.IntN(2) == 0 {
		m.tell("stop")
		m.sync(&m.node)
	} else {
		m.tell("kill")
	}
	m.node = m.open(m.node.disk.Crash(m.rng), m.node.durable)
	switch file := pick(m, m.files...); m.rng.IntN(10) {
	case 0:
		m.lose("the file is lost")
		must.OK(m.t, os.RemoveAll(m.deletesPath()))
	case 1:
		m.lose("the file is stale")
		must.WriteFile(m.t, m.deletesPath(), file)
	case 2:
		m.lose("the file is corrupt")
		must.WriteFile(m.t, m.deletesPath(), bytes.ReplaceAll(m.files[len(m.files)-1], []byte("revision"), []byte("revisiom")))
	}
	m.start()
	m.advanceLeader()
}

func (m *model) lose(what string) {
	m.tell("%s", what)
	m.lost = true
}

// advanceLeader commits entries while the node is away.
func (m *model) advanceLeader() {
	for range m.rng.IntN(4) {
		pick(m, m.write, m.write, m.compact)()
	}
}

// runEarlierRelease lets a release that does not know the file use the data directory for a while.
func (m *model) runEarlierRelease() {
	m.lose("an earlier release runs")
	m.advanceLeader()
	m.catchUp()
	m.sync(&m.node)
	m.trim(m.node)
	m.node = m.open(m.node.disk.Crash(m.rng), m.node.durable)
	m.start()
}

// installSnapshot replaces the state of the running node.
func (m *model) installSnapshot() {
	m.advanceLeader()
	m.lose("snapshot")
	if m.rng.IntN(2) == 0 {
		m.trim(m.leader)
	}
	m.copyLeader()
	m.startFeed()
}

func (m *model) copyLeader() {
	disk, p := memstore.New(nil), m.state()
	view := must.In(m.t).Get(m.leader.disk.State().Read(p.TS))
	defer view.Close()
	must.OK(m.t, view.Versions(func(version store.Mutation) error { return disk.State().Write([]store.Mutation{version}) }))
	m.node = m.open(disk, p.Index)
	m.sync(&m.node)
}

func (m *model) takeBackup() {
	m.tell("backup")
	for ask := new(kvpb.BackupRequest); m.backup == nil || len(ask.GetNext()) > 0; {
		q, page := must.In(m.t).Get(mvcc.NewBackupQuery(ask)), new(kvpb.BackupPage)
		must.OK(m.t, proto.Unmarshal(must.In(m.t).Get(m.state().Backup(q, 1, 1, 1<<20)), page))
		if q.Held != nil {
			q.Held.Close()
		}
		m.backup, ask = append(m.backup, page), &kvpb.BackupRequest{Revision: page.GetRevision(), Next: page.GetNext()}
	}
}

// restore replaces the cluster with the backup. The node keeps the file of the earlier cluster.
func (m *model) restore() {
	m.lose("restore")
	disk := memstore.New(nil)
	loader := must.In(m.t).Get(mvcc.NewLoader(disk.State(), nil))
	for _, page := range m.backup {
		must.OK(m.t, loader.Add(page))
	}
	kept := loader.Revision()
	begin := mvcc.Begin{
		Index: m.state().Index + 1000, Term: 1, Revision: m.state().Revision + 3, TokenKey: []byte("k"),
		Members: []*command.Member{{Id: 1, Name: "a", Incarnation: m.rng.Uint64()}},
	}
	must.OK(m.t, loader.Finish(begin))
	m.events = slices.DeleteFunc(m.events, func(e *kvpb.Event) bool { return e.GetKv().GetModRevision() > kept })
	m.gaps, m.backup, m.log = append(m.gaps, [2]int64{kept, begin.Revision}), nil, nil
	m.leader = m.open(disk, begin.Index)
	m.copyLeader()
	m.start()
}
