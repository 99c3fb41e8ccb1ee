package mvcc

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/testseed"
)

// pagesOf is a backup of what a model says: the keys as of one revision, then events up to
// another.
func pagesOf(g *generator, m *model, from, to int64) (pages []*kvpb.BackupPage) {
	now := m.states[from]
	add := func(p *kvpb.BackupPage) {
		p.Revision, p.Count = from, int64(len(now))
		pages = append(pages, p)
	}
	leases := func() {
		for _, id := range someLeases {
			if l, found := m.leases[id]; found {
				add(&kvpb.BackupPage{Leases: []*kvpb.BackupLease{{Id: id, TtlMillis: l.ttl}}})
			}
		}
	}
	late := g.chance(50)
	add(&kvpb.BackupPage{})
	if !late {
		leases()
	}
	for keys := now.keys([]byte{0}, []byte{0}); len(keys) > 0; {
		p := &kvpb.BackupPage{}
		for range min(1+g.IntN(9), len(keys)) {
			p.Kvs = append(p.Kvs, now[keys[0]])
			keys = keys[1:]
		}
		add(p)
	}
	if late {
		leases()
	}
	for from < to {
		p := &kvpb.BackupPage{}
		for range min(1+g.IntN(5), int(to-from)) {
			from++
			p.Events = append(p.Events, withoutPrev(m.events[from])...)
		}
		p.Revision = from
		pages = append(pages, p)
	}
	return pages
}

const loadedIndex, loadedTerm = 1 << 32, 1_000_007

// load makes a state of pages, and opens it.
func load(t *testing.T, l limits, pages []*kvpb.BackupPage, bump int64) *Machine {
	t.Helper()
	st := memstore.New(nil).State()
	to, err := newLoader(st, nil, l)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pages {
		if err := to.Add(p); err != nil {
			t.Fatal(err)
		}
	}
	err = to.Finish(Begin{Index: loadedIndex, Term: loadedTerm, Revision: to.Revision() + bump, Members: []*command.Member{{Id: 7, Name: "a"}}, Removed: []uint64{8}})
	if err != nil {
		t.Fatal(err)
	}
	m, err := open(st, loadedIndex, l)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// What was loaded from a backup is read like the state that it was made of, goes on like it,
// and is the same each time.
func TestLoad(t *testing.T) {
	for seed := range testseed.Runs(10, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 3)), revision: 1}
			if seed%2 == 0 {
				g.keys, g.bulk = contenderKeys(30), 90
			}
			h := newHistory(t, g, 60)
			now := h.model.revision()
			from, bump := 1+g.Int64N(now), []int64{0, 1, 1_000_000_000}[seed%3]
			pages := pagesOf(g, h.model, from, now)
			m := load(t, h.limits, pages, bump)
			if again := load(t, h.limits, pages, bump); again.Published().Digest != m.Published().Digest {
				t.Error("loaded again, the digest is another one")
			}
			h.loadedState(t, m, bump, from < now)
			if bump == 0 {
				h.goOn(t, m)
			}
		})
	}
}

// loadedState compares all reads with the model's.
func (h *history) loadedState(t *testing.T, m *Machine, bump int64, followed bool) {
	t.Helper()
	p, now := m.Published(), h.model.revision()
	if p.Revision != now+bump || p.Compacted != p.Revision || p.Term != loadedTerm || p.Roster.Voters[0] != 7 || p.Roster.Removed[0] != 8 {
		t.Fatalf("%+v after revision %d", p, now)
	}
	for range 50 {
		r := h.g.ranges()
		r.Revision = 0
		want, _ := h.model.rangeOf(r, h.model.states[now], p.Revision, 0)
		if got, err := p.Range(r); err != nil || !proto.Equal(got, want) {
			t.Fatalf("range %v:\n got %v %v\nwant %v", r, got, err, want)
		}
	}
	live := timersOf(h.model, h.model.states[now])
	for key, got := range scanTimers(t, p) {
		// A lease that only events named stays until its time runs out.
		if want, found := live[key]; found && got.TTLMillis != want.TTLMillis || !found && (got.Lease == 0 || got.TTLMillis != LoadedLeaseMillis) {
			t.Fatalf("timer %v, want %v", got, want)
		}
		delete(live, key)
	}
	if len(live) > 0 {
		t.Fatalf("no timers %v", live)
	}
	for id := range h.model.leases {
		got, err := p.Lease(id, true)
		if want := h.model.states[now].attached(id); err != nil || len(got.Keys) != len(want) {
			t.Fatalf("lease %x: %v %v, want %q", id, got, err, want)
		}
	}
	// Whoever has not seen the last revision does not learn what it changed.
	_, err := p.Events(EventQuery{After: api.End(now - 1)})
	if now > 1 && api.KindOf(err) != api.KindCompacted && (!followed || bump >= 1) {
		t.Fatalf("events after revision %d: %v", now-1, err)
	}
}

func kindOf(r Result) api.Kind {
	if r.Err == nil {
		return ""
	}
	return r.Err.Kind
}

// goOn has the loaded machine and the one that it was made of do the same.
func (h *history) goOn(t *testing.T, m *Machine) {
	t.Helper()
	one := func(m *Machine, c *command.Command) *Applied {
		applied, err := m.Apply([]Entry{{Index: m.Published().Index + 1, Commands: []*command.Command{c}}})
		if err != nil {
			t.Fatal(err)
		}
		return applied
	}
	revoke := func(id int64) *command.Command {
		return &command.Command{Op: &command.Command_LeaseRevoke{LeaseRevoke: &kvpb.LeaseRevokeRequest{Id: id}}}
	}
	for _, id := range someLeases {
		if h.model.leases[id].ttl == 0 {
			one(m, revoke(id))
		}
	}
	for n := range 60 {
		c := &command.Command{}
		switch n % 10 {
		default:
			c.Op = &command.Command_Put{Put: h.g.put()}
		case 1, 2, 3:
			c.Op = &command.Command_DeleteRange{DeleteRange: h.g.delete()}
		case 4:
			r := &kvpb.TxnRequest{Success: (&generator{Rand: h.g.Rand, keys: contenderKeys(30), bulk: 90, revision: 1}).puts()}
			for _, op := range r.Success {
				if op.GetRange() != nil {
					op.GetRange().Revision = 0
				}
			}
			c.Op = &command.Command_Txn{Txn: r}
		case 9:
			c = revoke(someLeases[n/10%len(someLeases)])
		}
		if Check(c) != nil {
			continue
		}
		got, want := one(m, c), one(h.first, c)
		if a, b := got.Results[0][0], want.Results[0][0]; !proto.Equal(a.Response, b.Response) || kindOf(a) != kindOf(b) {
			t.Fatalf("%v:\n got %v %v\nwant %v %v", c, a.Response, a.Err, b.Response, b.Err)
		}
		if !sameEvents(got.Events, want.Events) {
			t.Fatalf("%v: events %v, want %v", c, got.Events, want.Events)
		}
	}
}

// A backup of what was loaded from a backup is the same again.
func TestBackupOfLoaded(t *testing.T) {
	f := withUsers(t)
	f.apply(putCommand("large", make([]byte, 2*stored.ChunkBytes+5)), enableUsers)
	states := []*Published{f.Published()}
	for seed := range uint64(10) {
		states = append(states, newHistory(t, &generator{Rand: rand.New(rand.NewPCG(seed, 4)), revision: 1}, 60).first.Published())
	}
	for n, p := range states {
		var pages []*kvpb.BackupPage
		for ask := (&kvpb.BackupRequest{}); len(pages) == 0 || len(ask.Next) > 0; {
			q, err := NewBackupQuery(ask)
			if err != nil {
				t.Fatal(err)
			}
			encoded, err := p.Backup(q, 1, 1, 50)
			page := &kvpb.BackupPage{}
			if err != nil || proto.Unmarshal(encoded, page) != nil {
				t.Fatal(err)
			}
			pages, ask = append(pages, page), &kvpb.BackupRequest{Revision: page.Revision, Next: page.Next}
		}
		loaded := load(t, defaultLimits, pages, 0).Published()
		backup := func(p *Published) *kvpb.BackupPage {
			all, err := gatherBackup(&kvpb.BackupRequest{}, func(bool) *Published { return p }, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			all.Term, all.Auth.Revision, all.Members, all.ClusterUid, all.NextEntry, all.LeasesJournaled = 0, 0, nil, "", 0, false
			return all
		}
		if got, want := backup(loaded), backup(p); !proto.Equal(got, want) {
			t.Errorf("state %d:\n got %v\nwant %v", n, got, want)
		}
	}
}
