package mvcc

import (
	"errors"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
	"google.golang.org/protobuf/proto"
)

// batch is what one call of Apply is about to write. It is used for one write to the store.
type batch struct {
	m   *Machine
	src source // the state before the batch and the batch's own writes; TS of the current command

	// The state after the last committed command. Machine.write publishes it.
	meta   meta
	roster *command.Roster // replaced, never changed, and only by a command that can no longer fail
	auth   *auth.State     // likewise
	judge  *auth.View      // of auth

	// What the committed commands and the current one have written. rollback removes the current one's part.
	output
	rows   rows    // of leases; commit moves the current command's to muts
	timers []Timer // in the order in which they were set

	ids dedupWriter // is used only between commands, so nothing of it is rolled back

	// What the committed commands have done.
	events      []*kvpb.Event     // in the order of their positions
	renewed     []Timer           // see Applied
	firstRev    int64             // the first revision that the batch makes
	revisions   []store.TS        // revisions[i] made the revision firstRev+i
	open        openChanges       // the current entry's revisions that are not in muts yet
	liveChanges []livekeys.Change // creations and deletions of keys, in the order of their TS
	liveClears  []livekeys.Clear  // the deletes that are too large for liveChanges
	tombstones  []rangeTombstone  // in the order of their revisions
	unlisted    Unlisted
	spilled     []store.View // of the rows that the store already has, one for each spill

	entryChanges int // of the current entry

	// Memory that is never used again, so that events and results can refer to it.
	versions slab[version]
	records  slab[record]
	told     slab[toldEvent]
	puts     slab[putAnswer]
	deleted  *record // has only metadata, and is shared by the deletions with that metadata

	lookups   int  // keys that prefetch has left to be read one by one
	replaying bool // the batch is one step of a restore's command from the journal

	// Of the current command; begin and entry set them:
	revMeta       revisionMeta // of its revision; zero before cluster version 3
	changes       []*version   // in the order of their subs; at most one per key, unless rewrites is set
	rewrites      bool         // it may put and delete the same key: see rewrite.go
	firstSub      int          // of changes; 0 unless they are a part
	deferred      deferred
	mark          int              // len(muts) before it
	timed         int              // len(timers) before it
	newTombstones []rangeTombstone // commit adds them to tombstones
	replay        *command.Command // what a restore replays for it; nil if its events show everything
	answer        answer           // the bytes that its results may still take
}

// output is what a batch gives to the store.
type output struct {
	muts  []store.Mutation // at most one per state key and TS
	arena arena            // never used again, so that muts, events and results can refer to it
}

// What every put takes of memory, each in one piece.
type (
	toldEvent struct {
		event kvpb.Event
		kv    kvpb.KeyValue
	}
	putAnswer struct {
		resp kvpb.PutResponse
		kv   kvpb.KeyValue
	}
)

func newBatch(m *Machine, view store.View, commands int) *batch {
	b := &batch{
		output:   output{muts: make([]store.Mutation, 0, commands+4)},
		events:   make([]*kvpb.Event, 0, commands),
		m:        m,
		src:      source{view: view, over: newOverlay(), hot: m.hot, segments: m.segments.show(), sums: new(segmentSums), queues: m.queues.live(), live: m.live, viewTS: store.EndOf(m.meta.index)},
		rows:     rows{view: view},
		meta:     m.meta,
		roster:   m.roster,
		auth:     m.auth,
		judge:    m.judge,
		deleted:  noRecord,
		unlisted: m.unlisted,
		firstRev: m.meta.revision + 1,
	}
	b.ids = dedupWriter{dedup: m.dedup, out: &b.output, src: &b.src, digest: &m.digest}
	m.features.store.b = b
	return b
}

func (b *batch) entry(e *Entry) ([]Result, error) {
	b.m.digest.begin(b.meta.digest, e.Index)
	b.entryChanges = 0
	var results []Result
	if len(e.Commands) > 0 {
		results = make([]Result, len(e.Commands))
	}
	for n, c := range e.Commands {
		b.begin(store.At(e.Index, n))
		b.meta.advanceTime(e.Time, b.roster)
		b.revMeta = b.revisionMetaFor(c)
		if err := b.command(c, &results[n]); err != nil {
			return nil, err
		}
	}
	b.meta.advanceTime(e.Time, b.roster) // the entry may have raised the cluster version
	return results, b.end(e.Index, e.Term)
}

// end writes what an entry writes once.
func (b *batch) end(index, term uint64) error {
	b.closeChanges(0, true)
	b.ids.closeSlots(b.roster)
	b.meta.dedupTail, b.meta.dedupHead = b.ids.tail, b.ids.head
	b.m.features.endEntry(b, index)
	b.m.digest.time(&b.meta)
	b.meta.index, b.meta.term, b.meta.digest = index, term, b.m.digest.end()
	b.muts = append(b.muts, store.Mutation{
		Key: metaKey, Value: appendMeta(b.arena.alloc(metaBytesTimed), &b.meta), TS: store.EndOf(index),
	})
	return b.writeSegments(index)
}

func (b *batch) begin(ts store.TS) {
	b.src.ts, b.mark, b.changes = ts, len(b.muts), b.changes[:0]
	b.timed, b.newTombstones, b.replay = len(b.timers), nil, nil
	b.firstSub, b.deferred, b.rewrites = 0, deferred{}, false
	b.answer = answer{limits: &b.m.limits, left: b.m.limits.answerBytes}
}

// command applies one command. The error is of the store: what is wrong with
// the command is in res.
func (b *batch) command(c *command.Command, res *Result) error {
	if e := checkWithin(c, LimitsOf(b.roster)); e != nil {
		res.fail(e, b.meta.revision)
		return nil
	}
	if c.Note != "" && b.roster.GetVersion() < roster.Version3 {
		res.fail(ErrNoNotesYet, b.meta.revision)
		return nil
	}
	if e, unsupported := errors.AsType[*api.Error](RequireVersion7(b.roster, c)); unsupported {
		res.fail(e, b.meta.revision)
		return nil
	}
	var hash uint64
	if c.MsgId != "" {
		hash = b.ids.hash(c.MsgId)
		if old, found, err := b.ids.recall(b.src.view, hash, c, len(b.auth.Users) > 0); err != nil {
			return err
		} else if found {
			if *res = old; !old.Duplicate {
				res.fail(old.Err, b.meta.revision)
			}
			return nil
		}
		if b.ids.full(b.roster) {
			res.fail(errIDsFull, b.meta.revision)
			return nil
		}
	}
	err := b.permit(c)
	if err == nil {
		err = b.execute(c, res)
	}
	if err != nil {
		var e *api.Error
		if !errors.As(err, &e) {
			return err
		}
		b.rollback()
		res.fail(e, b.meta.revision)
		if err := b.m.features.endCommand(b); err != nil {
			return err
		}
	} else {
		if err := b.commitAndJournal(c); err != nil {
			return err
		}
		res.Revision = b.meta.revision
	}
	if c.MsgId != "" && err != buckets.ErrBeingDeleted && !IsLeaseLimit(err) {
		if err := b.ids.remember(hash, c, res, b.roster); err != nil {
			return err
		}
	}
	keys, purges := purgedBy(c, res.Response, b.roster)
	if !purges {
		return nil
	}
	return b.ids.purgeReplies(&keys, &b.m.replies)
}

// expect makes room for so many deletions of keys by the current command, beside which it
// writes so many rows. Without it large commands spend most of their time on growing.
func (b *batch) expect(keys, rows int) {
	b.muts = slices.Grow(b.muts, keys+rows+keys/8)
	b.changes, b.events = slices.Grow(b.changes, keys), slices.Grow(b.events, keys)
	b.src.over.all = slices.Grow(b.src.over.all, keys)
}

// fail makes e the result, a copy: some errors are shared.
func (r *Result) fail(e *api.Error, revision int64) {
	failed := *e
	failed.Revision = revision
	*r = Result{Err: &failed, Revision: revision}
}

func (b *batch) execute(c *command.Command, res *Result) error {
	resp, err := b.run(c)
	if err == nil && len(b.changes) > 0 {
		err = b.m.features.admit()
	}
	if err != nil {
		return err
	}
	dryRun := c.GetTxn().GetDryRun()
	if dryRun {
		b.rollback()
		resp.(*kvpb.TxnResponse).Revision = b.meta.revision
	}
	if res.Response = resp; b.answer.over || dryRun {
		res.Response, res.Omitted = withoutResults(resp), true
	}
	return nil
}

func (b *batch) run(c *command.Command) (proto.Message, error) {
	switch op := c.Op.(type) {
	case *command.Command_Put:
		return b.putOwned(op.Put, c.IfRevision, false)
	case *command.Command_DeleteRange:
		if err := b.src.holds(op.DeleteRange.Key, c.IfRevision); err != nil {
			return nil, err
		}
		b.deferred.single = true
		return b.deleteRange(op.DeleteRange)
	case *command.Command_Txn:
		b.rewrites = mayRewrite(op.Txn)
		path, err := branches(&b.src, op.Txn, nil)
		if err == nil {
			err = b.prefetch(branch(op.Txn, path[0]))
		}
		if err != nil {
			return nil, err
		}
		return runTxn(b, op.Txn, &path)
	case *command.Command_Compact:
		return b.compact(op.Compact)
	case *command.Command_LeaseGrant:
		return b.grant(op.LeaseGrant, c.Principal)
	case *command.Command_LeaseRevoke:
		return b.revoke(op.LeaseRevoke)
	case *command.Command_Expire:
		return b.expire(op.Expire)
	case *command.Command_Tick:
		return tick(b, op.Tick)
	case *command.Command_Change:
		return b.change(op.Change)
	case *command.Command_Auth:
		return b.changeAuth(op.Auth)
	}
	return b.m.features.apply(c)
}

// commit gives the command's changes, if there are any, a revision.
func (b *batch) commit() error {
	b.src.over.keep()
	if b.deferred.keys > 0 {
		return b.commitInParts()
	}
	if b.rewrites {
		if err := b.settleRewrites(); err != nil {
			return err
		}
	}
	b.muts = b.rows.keep(b.muts)
	if err := b.m.features.endCommand(b); err != nil || len(b.changes) == 0 {
		return err
	}
	b.m.digest.revision(b.meta.revision+1, uint64(b.src.ts), len(b.changes))
	b.liveChanges = appendLiveChanges(b.liveChanges, b.changes)
	if err := b.record(len(b.changes)); err != nil {
		return err
	}
	for sub, v := range b.changes {
		b.listEvent(v, sub, len(b.changes))
	}
	b.endRevision()
	return nil
}

// record accounts for b.changes, which belong to the next revision. That has total changes.
func (b *batch) record(total int) error {
	b.m.segments.count(b.changes)
	b.m.digest.changes(b.changes)
	b.keepChanges(b.meta.revision+1, total)
	b.entryChanges += len(b.changes)
	return b.m.queues.follow(b.changes)
}

// listEvent adds the event of a change of the next revision.
func (b *batch) listEvent(v *version, sub, total int) {
	e := b.told.one()
	e.event.Sub, e.event.Last, e.event.Kv = int64(sub), sub == total-1, &e.kv
	if v.deleted {
		e.event.Type, e.event.Expired, e.event.Purged = kvpb.Event_DELETE, v.expired, v.purged
		e.kv.Key, e.kv.ModRevision = v.key, b.meta.revision+1
		b.revMeta.show(&e.kv)
	} else {
		v.rec.show(&e.kv, v.key, v.rec.value)
	}
	b.events = append(b.events, &e.event)
}

func (b *batch) endRevision() {
	b.meta.revision++
	b.revisions, b.tombstones = append(b.revisions, b.src.ts), append(b.tombstones, b.newTombstones...)
	if b.revMeta.textBytes() > 0 || b.revMeta.time != b.meta.time { // the state's time is added once per entry
		b.m.digest.revMeta(&b.revMeta)
	}
}

// rollback undoes what the command wrote.
func (b *batch) rollback() {
	b.src.over.rollback(b.src.ts)
	b.rows.rollback()
	b.muts, b.changes, b.timers, b.deferred = b.muts[:b.mark], b.changes[:0], b.timers[:b.timed], deferred{}
}
