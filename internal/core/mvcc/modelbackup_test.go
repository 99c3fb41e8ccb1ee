package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// modelBackup is a continuous backup, and a revision to which it can be restored.
type modelBackup struct {
	base, following []*kvpb.BackupPage
	last            *kvpb.BackupPage
	then            *model // as of that revision; nil: none yet
	candidates      int    // revisions that it was chosen from
}

// beginBackup takes a base, of the newest revision or of an older one, unless a backup is running.
func (r *modelRun) beginBackup() {
	p := r.leader.m.Published()
	if r.backup != nil {
		return
	}
	revision := oneOf(r.generator, 0, max(p.Compacted, 1, p.Revision-r.Int64N(20)))
	if revision != 0 && valuesMoved(r.t, p, revision) {
		if _, err := gatherBackup(&kvpb.BackupRequest{Revision: revision}, func(bool) *Published { return p }, 1<<20); errors.Is(err, errValueMoved) {
			return
		}
	}
	base := backupPagesAt(r.t, p, revision, oneOf(r.generator, 1, 300, 1<<20))
	last := base[len(base)-1]
	if !last.LeasesJournaled {
		return // older cluster versions do not record everything
	}
	r.tell("  at revision %d", last.Revision)
	r.backup = &modelBackup{base: base, last: last}
	r.follow(withoutPrev(slices.Concat(r.model.events[last.Revision+1:]...)), false)
}

// valuesMoved reports whether a revision has deferred copies whose originals may be discarded by now.
func valuesMoved(t *testing.T, p *Published, revision int64) bool {
	state, err := backupStore{p}.Open(revision)
	must(t, err)
	defer state.View.Close()
	rules, err := retention.ReadRules(state.View)
	must(t, err)
	return rules.Hold() != 0 && rules.Hold() < p.DiscardTS
}

// follow adds new events and the new entries of the journal, as kvorum snapshot save --follow does.
// restorable says that the last command made a revision, so restoring that gives the present state.
func (r *modelRun) follow(events []*kvpb.Event, restorable bool) {
	b, p := r.backup, r.leader.m.Published()
	if b == nil {
		return
	}
	var packer deleterun.Packer
	add := func(page *kvpb.BackupPage) {
		for ; len(events) > 0 && events[0].Kv.ModRevision <= page.Revision; events = events[1:] {
			if e := events[0]; e.Sub > 0 && e.Kv.ModRevision%2 == 0 {
				page.Events = packer.Append(page.Events, e)
			} else {
				page.Events = append(page.Events, e)
			}
		}
		page.ClusterId, page.LeasesJournaled = b.last.ClusterId, true
		b.following, b.last = append(b.following, page), page
	}
	for b.last.NextEntry < p.NextEntry() {
		batch, err := gatherBackup(&kvpb.BackupRequest{Entry: b.last.NextEntry, Batch: true}, func(bool) *Published { return p }, oneOf(r.generator, 1, 1000))
		must(r.t, err)
		for _, e := range batch.Entries {
			page := &kvpb.BackupPage{Revision: e.Revision, NextEntry: e.Number + 1, Entry: e}
			page.Auth, e.Auth = e.Auth, nil
			add(page)
		}
	}
	if len(events) > 0 {
		add(&kvpb.BackupPage{Revision: p.Revision, NextEntry: p.NextEntry()})
	}
	if restorable {
		b.candidates++
		if r.IntN(b.candidates) == 0 {
			b.then = r.model.clone()
		}
	}
}

// write writes the backup's files, and returns their directory.
func (b *modelBackup) write(r *modelRun) string {
	dir := r.t.TempDir()
	for kind, pages := range map[string][]*kvpb.BackupPage{"base": b.base, "events": b.following} {
		var file bytes.Buffer
		w, err := backup.NewWriter(&file)
		must(r.t, err)
		for _, p := range pages {
			must(r.t, w.Add(p))
		}
		must(r.t, w.Close())
		must(r.t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%020d.%s", b.base[0].Revision, kind)), file.Bytes(), 0o600))
	}
	return dir
}

// restore replaces the cluster with one that is restored to the backup's end or to a random revision.
func (r *modelRun) restore() {
	b, until := r.backup, backup.Until{}
	if b == nil {
		return
	}
	if b.then != nil && r.chance(60) {
		r.model, until.Revision = b.then, b.then.revision()
	}
	bump := oneOf[int64](r.generator, 0, 1, 10)
	r.tell("  %+v, plus %d", until, bump)
	must(r.t, errors.Join(r.leader.store.Close(), r.follower.store.Close()))
	r.base, r.log, r.operations, r.backup, r.past, r.space = loadedIndex, nil, nil, nil, nil, Space{}
	r.leader, r.follower = r.newNode("A"), r.newNode("B")
	r.leader.load(b.write(r), until, bump)
	r.leader.start()
	r.model.restore(r.reader(r.leader), bump)
	r.model.eventsLost = bump == 0 && b.base[0].LastChange == nil && r.model.revision() == b.base[0].Revision
	r.time = max(r.time, r.model.now) + 1e6
	r.apply(nil, 0, nil) // as every new leader does
	r.reader(r.leader).readAll()
	r.follower.install(r.leader)
}

// load does what kvorum-node restore does. A Verifier must accept the same pages.
func (n *modelNode) load(dir string, until backup.Until, bump int64) {
	t := n.r.t
	pages, err := backup.Open(dir, until)
	must(t, err)
	defer pages.Close()
	filler, err := n.store.Fill()
	must(t, err)
	loader, err := newLoader(n.store.State(), filler, n.r.someLimits())
	must(t, err)
	var verifier Verifier
	for p, err := pages.Next(); err != io.EOF; p, err = pages.Next() {
		must(t, err)
		must(t, errors.Join(verifier.Add(p), loader.Add(p)))
	}
	must(t, errors.Join(verifier.Complete(), loader.Finish(Begin{
		Index: loadedIndex, Term: loadedTerm, Revision: loader.Revision() + bump, Members: []*command.Member{{Id: 1, Name: "n"}}, TokenKey: []byte("k"),
	})))
	must(t, n.store.State().Sync())
	must(t, n.store.Log().Append(store.Batch{Checkpoint: loadedIndex}))
}

// restore changes what a restore is meant to change. It takes the members, the ids of users and
// the timers of leases from the restored state.
func (m *model) restore(to modelReader, bump int64) {
	skipped := map[int64]bool{} // a new map, because clones of the model share the old one
	maps.Copy(skipped, m.skipped)
	for i := range bump {
		m.states, m.events = append(m.states, m.current()), append(m.events, nil)
		skipped[m.revision()] = i < bump-1
	}
	m.skipped = skipped
	m.compacted, m.restored, m.since, m.window = m.revision(), m.revision(), 0, nil
	to.users()
	m.users, m.roster = to.p.Auth, to.p.Roster
	leases := map[int64]modelLease{}
	for _, t := range scanTimers(to.t, to.p) {
		if t.Lease != 0 {
			leases[t.Lease] = modelLease{t.TTLMillis, store.TS(t.Generation), 0}
		}
	}
	if !maps.EqualFunc(leases, m.leases, func(a, b modelLease) bool { return a.ttl == b.ttl }) {
		to.fatalf("the restored leases are %v, want %v", leases, m.leases)
	}
	m.untallied = 0
	m.leases, m.elapsed, m.elapsedAt, m.timerOf = leases, 0, map[int64]int64{}, map[*kvpb.KeyValue]int64{}
	for name, q := range m.quotas {
		q.history = nil
		m.quotas[name] = q
	}
	for _, r := range m.rules {
		for key, l := range r.lists { // sweeps that were under way may have got less far
			r.lists[key] = modelList{gone: l.purged, purged: l.purged, expired: max(l.expired, l.gone)}
		}
	}
}
