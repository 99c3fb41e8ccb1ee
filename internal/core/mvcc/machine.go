package mvcc

import (
	"errors"
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/dedup"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/lockqueue"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Machine is the state machine of one replica.
type Machine struct {
	st        store.State
	limits    limits
	meta      stored.Meta // as of the last applied entry
	dedup     *dedup.Window
	added     *dedup.Window // of the message ids that relays have added
	segments  pending.Segments
	live      *livekeys.Index // nil while a backup is loaded
	queues    *lockqueue.Queues
	roster    *command.Roster // never changed, but exchanged
	auth      *auth.State
	judge     *auth.View // by auth
	elapsed   int64      // see Published.ElapsedMillis; commands change it at once
	renewals  uint64     // see Published.Renewals
	owners    leaseOwners
	unlisted  Unlisted
	purged    int64 // the store's revision at the last purge, or when the machine was opened
	purges    stored.Purges
	features  features
	digest    pending.Digest
	hot       *pending.Hot
	revisions stored.RevisionCache
	counts    *stored.CountCache // nil while a backup is loaded
	listings  *retention.Listings
	trimmed   int64 // there are no change records below this revision
	failed    error // why nothing can be applied any more
	published atomic.Pointer[Published]

	trimmedPurges int64 // there are no marks of purges below this revision
}

// Entry is a committed log entry. One without commands moves the applied index
// and nothing else.
type Entry struct {
	Index, Term uint64
	Time        int64 // the leader's wall clock, Unix time in nanoseconds
	Commands    []*command.Command
}

// Applied is what one call of Apply did.
type Applied struct {
	// Results[i][n] is the result of command n of entry i of the call.
	Results [][]Result
	// Events are those of all new revisions in the order of their positions:
	// puts with their value, last set, without prev_kv. Large deletes are left out: see Unlisted.
	Events []*kvpb.Event
	// Timers are of every lease and every key with a time to live that began,
	// began anew or ended, in the order in which that happened.
	Timers []Timer
	// Renewed are the leases whose renewals were recorded. Only their Since has changed.
	Renewed []Timer
}

// Result is the outcome of one command. It has either a Response or an Err, unless it is Released.
type Result struct {
	// Response is a *kvpb.PutResponse, *kvpb.DeleteRangeResponse,
	// *kvpb.TxnResponse, *kvpb.CompactResponse, *kvpb.LeaseGrantResponse, for a
	// revocation and an expiry *kvpb.LeaseRevokeResponse, *kvpb.AuthChangeResponse, for a
	// rule and a sweep *kvpb.RetentionResponse, *kvpb.PurgeResponse, *kvpb.QuotaResponse, a response of bucket.proto or, for
	// a change of members, *command.Roster.
	Response proto.Message
	// Err: the command changed nothing. Of its fields Revision is always set.
	Err *api.Error
	// Revision is the store's after the command.
	Revision int64
	// Duplicate: the message id had been applied before, and this is the result
	// of then.
	Duplicate bool
	// Omitted: the command took effect, but its results were too large to give
	// (a transaction's responses, previous values); the rest of Response is valid. A dry run omits them too.
	Omitted bool
}

// Open opens the state as of the end of the entry at index; Apply goes on with
// the next one. A state without any key is new: it has revision 1, whatever
// the index. An error of the store, and any sign that the state is not that of
// index, is returned.
func Open(st store.State, index uint64) (*Machine, error) { return open(st, index, defaultLimits) }

func open(st store.State, index uint64, l limits) (*Machine, error) {
	ts := store.EndOf(index)
	if mutant.Is(mutant.ApplyTwice) {
		ts = store.EndOf(1 << 40)
	}
	view, err := st.Read(ts)
	if err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	defer view.Close()
	m := &Machine{st: st, limits: l, digest: pending.NewDigest(), hot: pending.NewHot(), queues: lockqueue.New(l.queueBytes)}
	m.listings = retention.NewListings(l.listingBytes)
	if m.meta, err = readMeta(view, index); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if m.dedup, err = dedup.Open(view, m.meta.DedupTail, m.meta.DedupHead, l.dedup); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if m.added, err = dedup.Open(view, dedup.FirstAdded+m.meta.AddedTail, dedup.FirstAdded+m.meta.AddedHead, l.dedup.ForAdded()); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if m.segments, err = pending.OpenSegments(view); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if m.roster, err = readRoster(view); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if m.auth, err = readAuth(view); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if err = m.openOwners(view); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if m.elapsed, err = stored.ReadElapsed(view); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if m.purges, err = stored.ReadPurges(view); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	if err = m.openFeatures(view); err != nil {
		return nil, fmt.Errorf("mvcc: open at index %d: %w", index, err)
	}
	m.queues.CountShortIDs(capability.ShortLeaseIDs.In(m.roster))
	m.judge = auth.NewView(m.auth)
	m.purged = m.meta.Revision // a snapshot may skip a purge
	m.live, m.counts = livekeys.New(store.EndOf(index), l.live), &stored.CountCache{}
	m.publish()
	return m, nil
}

func readMeta(view store.View, index uint64) (stored.Meta, error) {
	b, err := view.Get(stored.MetaKey)
	if err == nil {
		m, err := stored.DecodeMeta(b)
		if mutant.Is(mutant.ApplyTwice) {
			m.Index = index
		}
		if mutant.Is(mutant.DedupForgotten) {
			m.DedupTail = m.DedupHead
		}
		if mutant.Is(mutant.RevisionFromKeys) {
			if newest, _ := stored.FindChange(view, api.Position{Revision: m.Revision}); newest != nil && newest.Deleted {
				m.Revision--
			}
		}
		if err == nil && m.Index != index {
			err = fmt.Errorf("%w: the state is at index %d", store.ErrCorrupt, m.Index)
		}
		return m, err
	}
	if !errors.Is(err, store.ErrNotFound) {
		return stored.Meta{}, err
	}
	it := view.Scan(nil, nil, false)
	defer it.Close()
	if it.Next() {
		return stored.Meta{}, fmt.Errorf("%w: the meta record is missing", store.ErrCorrupt)
	}
	return stored.Meta{Index: index, Revision: 1}, it.Err()
}

// Apply applies consecutive entries, the first of which follows the last one
// applied: anything else is an error and changes nothing. It is ApplyBatch for all
// of them, and keeps all their results and events in memory.
//
// An error of the store leaves the machine unusable: whether the entries were
// written is open, and they must be applied again after opening it anew.
func (m *Machine) Apply(entries []Entry) (*Applied, error) {
	all := &Applied{}
	for {
		a, err := m.ApplyBatch(entries[len(all.Results):], nil)
		if err != nil {
			return nil, err
		}
		all.Results, all.Events = append(all.Results, a.Results...), append(all.Events, a.Events...)
		all.Timers, all.Renewed = append(all.Timers, a.Timers...), append(all.Renewed, a.Renewed...)
		if len(all.Results) == len(entries) {
			return all, nil
		}
	}
}

// ApplyBatch is like Apply, but applies only as many of the entries as make one batch, and at least one. They are published
// together. A batch ends early if it writes or reads many megabytes, changes many keys, or has ranges that pass many of those
// changes. Unless release is nil, it gets the results that exceed the batch's memory: see memory.go.
func (m *Machine) ApplyBatch(entries []Entry, release Release) (*Applied, error) {
	if m.failed != nil {
		return nil, fmt.Errorf("mvcc: failed earlier: %w", m.failed)
	}
	for i, e := range entries {
		if want := m.meta.Index + 1 + uint64(i); e.Index != want {
			return nil, fmt.Errorf("mvcc: got entry %d, expected entry %d", e.Index, want)
		}
		if len(e.Commands) > store.MaxCommands {
			return nil, fmt.Errorf("mvcc: entry %d has %d commands, more than %d", e.Index, len(e.Commands), store.MaxCommands)
		}
	}
	if len(entries) == 0 {
		return &Applied{}, nil
	}
	applied, err := m.applyBatch(entries, release)
	if err != nil {
		m.failed = err
		return nil, fmt.Errorf("mvcc: apply entries %d to %d: %w", entries[0].Index, entries[len(entries)-1].Index, err)
	}
	return applied, nil
}

func (m *Machine) applyBatch(entries []Entry, release Release) (*Applied, error) {
	view, err := m.st.Read(store.EndOf(m.meta.Index))
	if err != nil {
		return nil, err
	}
	defer view.Close()
	commands := 0
	for _, e := range entries {
		commands += len(e.Commands)
	}
	prefetch := m.prefetcher(view, entries)
	b := newBatch(m, view, commands)
	defer b.close()
	b.release = release
	if err := m.queues.Answer(&b.Src); err != nil {
		return nil, err
	}
	results := make([][]Result, 0, len(entries))
	for i := 0; i < len(entries) && (i == 0 || !b.full()); i++ {
		prefetch(i)
		of, err := b.entry(i, &entries[i])
		if err != nil {
			return nil, err
		}
		results = append(results, of)
	}
	return &Applied{Results: results, Events: b.events, Timers: b.timers, Renewed: b.renewed}, m.write(b)
}

// write has the store take what a batch has made, and publishes it.
func (m *Machine) write(b *batch) error {
	if err := m.st.Write(b.Muts); err != nil {
		return err
	}
	m.dedup.EndBatch()
	m.added.EndBatch()
	b.Src.Overlay.Newest(m.hot.Set)
	m.hot.AddTombstones(b.tombstones)
	if b.liveOverflow() {
		m.live.Reset(store.EndOf(b.meta.Index))
	} else {
		m.live.Advance(store.EndOf(b.meta.Index), b.liveChanges, b.liveClears...)
	}
	m.unlisted = b.unlisted
	m.features.endBatch()
	if m.renewals += uint64(len(b.renewed)); b.meta.Revision != m.meta.Revision {
		m.renewals = 0
	}
	m.meta, m.roster, m.auth, m.judge, m.purges = b.meta, b.roster, b.auth, b.judge, b.purges
	m.publish()
	return nil
}

func (m *Machine) publish() {
	ts := store.EndOf(m.meta.Index)
	if mutant.Is(mutant.PublishEarly) {
		ts = store.EndOf(m.meta.Index - 1)
	}
	m.published.Store(&Published{
		Index: m.meta.Index, Term: m.meta.Term, TS: ts,
		Revision: m.meta.Revision, Compacted: m.meta.Compacted, Digest: m.meta.Digest,
		Time: m.meta.Time, TimedSince: m.meta.TimedSince, ElapsedMillis: m.elapsed, Renewals: m.renewals,
		DiscardTS: m.features.discardTS(m.meta.CompactedTS), compactedTS: m.meta.CompactedTS, featureSnapshots: m.features.snapshots(),
		Roster: m.roster, Auth: m.auth, Judge: m.judge, m: m, segments: m.segments.Show(), queues: m.queues.Show(),
		Unlisted: m.unlisted, Purged: min(m.purged, m.meta.Compacted), owned: m.owners.publish(), ids: m.dedup.Extent(),
		nextAdded: m.added.Extent().Head, purges: m.purges,
	})
}

// Published is the state as of the last applied entry.
func (m *Machine) Published() *Published { return m.published.Load() }

// Outcome is what a command that succeeded did, without what it read.
func (r *Result) Outcome() proto.Message { return dedup.WithoutResults(r.Response) }

// Head returns what scans need of a state value if they leave out users' values: the beginning of a
// key's record, and nothing of other rows.
func Head(stateKey, value []byte) []byte { return stored.RecordHead(stateKey, value) }
