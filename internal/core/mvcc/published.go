package mvcc

import (
	"errors"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/dedup"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/lockqueue"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Published is the state as of one applied entry. It does not change and may be
// used by any goroutine for as long as the store keeps its versions; after that,
// reads of the newest revision are answered from a newer Published.
//
// Its methods return an *api.Error where the request is at fault, else an
// error of the store, which may wrap store.ErrCorrupt.
type Published struct {
	Index, Term uint64   // of the entry
	TS          store.TS // as of which its keys are read
	Revision    int64
	Compacted   int64    // reads below this revision fail; 0 for none
	Digest      [32]byte // of the effects of all entries so far
	// Time is the latest time of any entry or revision, as Unix time in nanoseconds.
	// TimedSince is when this cluster began to record times. Both are 0 before cluster version 3.
	Time, TimedSince int64
	// ElapsedMillis is the elapsed time that leaders have recorded: see package lease.
	ElapsedMillis int64
	// Renewals is about how many renewals of leases this process has recorded since the last revision.
	Renewals uint64
	// DiscardTS is the TS as of which the compacted revision is read, 0 before
	// the first compaction: no read needs older versions of the keys. It may be
	// given to State.Discard only once the state is durable up to Index.
	// Otherwise a restart would replay entries from before the compaction,
	// which may read revisions that it took. It is earlier while retention rules have yet
	// to copy the values of a large delete.
	DiscardTS store.TS
	// Unlisted says which revisions Applied.Events has lacked.
	Unlisted Unlisted
	// Purged says that values of earlier revisions may have been both purged and compacted. A cache of
	// events must not return those. It is at most Compacted, and may differ between nodes.
	Purged int64
	// Roster is who belongs to the cluster. It is not to be changed.
	Roster *command.Roster
	// Auth is the users and roles, Judge who may do what by them: nil while they do not
	// count.
	Auth  *auth.State
	Judge *auth.View

	m        *Machine
	segments ordered.Tree[*stored.Segment]
	queues   lockqueue.View
	budget   Budget

	owned map[uint64]int64 // leases by the id of their owner
	ids   dedup.Extent

	purges stored.Purges

	nextAdded uint64 // the number that the next added message id will get

	compactedTS store.TS // of the compacted revision

	featureSnapshots
}

// Within is p for one read, or several, that share a budget.
func (p *Published) Within(b Budget) *Published {
	within := *p
	within.budget = b
	return &within
}

// open opens the state as of p, or of a newer Published where p's versions are
// gone.
func (p *Published) open() (*Published, store.View, error) {
	for {
		view, err := p.m.st.Read(p.TS)
		newer := p.m.Published()
		if err == nil || !errors.Is(err, store.ErrDiscarded) || newer.TS <= p.TS {
			return p, view, err
		}
		p = newer.Within(p.budget)
	}
}

// source reads as of a revision, 0 being the newest. The caller runs done at
// the end, if there was no error. view is p's own, for looking up the revision.
func (p *Published) source(view store.View, revision int64) (src *pending.Source, done func(), err error) {
	if revision == 0 || revision == p.Revision {
		src = p.current(view)
		src.Counts, src.Revision = p.m.counts, p.Revision
		return src, func() {}, nil
	}
	if err := stored.Readable(revision, p.Revision, p.Compacted); err != nil {
		return nil, nil, err
	}
	ts, err := p.m.revisions.TS(view, revision)
	if err != nil {
		return nil, nil, err
	}
	old, err := p.readAt(ts, revision)
	if err != nil {
		return nil, nil, err
	}
	src = p.earlier(old, ts)
	src.Counts, src.Revision = p.m.counts, revision
	return src, old.Close, nil
}

// readAt opens the state as of a revision's TS, which a compaction newer than p
// may have discarded.
func (p *Published) readAt(ts store.TS, revision int64) (store.View, error) {
	view, err := p.m.st.Read(ts)
	if errors.Is(err, store.ErrDiscarded) {
		return nil, stored.ErrCompacted(revision, p.m.Published().Compacted)
	}
	return view, err
}

// Range answers a range. The answer ends at the request's max_bytes or at
// api.MaxAnswerBytes, whichever is less, with at least one key, and says that
// there is more.
func (p *Published) Range(r *kvpb.RangeRequest) (*kvpb.RangeResponse, error) {
	if err := CheckRange(r); err != nil {
		return nil, err
	}
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	src, done, err := p.source(view, r.Revision)
	if err != nil {
		return nil, err
	}
	defer done()
	bytesMax := p.m.limits.answerBytes
	if r.MaxBytes > 0 {
		bytesMax = int(min(r.MaxBytes, int64(bytesMax)))
	}
	page, err := query.PageOf(src, r, p.m.limits.segmentKeys, bytesMax, false)
	if err == nil {
		err = p.checkValues(view, r.Revision, page.Resp.Kvs)
	}
	if err != nil {
		return nil, err
	}
	page.Resp.Revision = p.Revision
	return page.Resp, nil
}

// Txn answers a transaction that ReadOnly holds for; another is bad_request.
// Results of more than api.MaxAnswerBytes are too_large.
func (p *Published) Txn(r *kvpb.TxnRequest) (*kvpb.TxnResponse, error) {
	if e := checkTxn(r, ceilings, new(int)); e != nil {
		return nil, e
	}
	if !ReadOnly(r) {
		return nil, errReadOnly
	}
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	path, err := query.Branches(p.current(view), &p.queues, r, nil)
	if err != nil {
		return nil, err
	}
	o := &reader{p: p, view: view, answer: query.Answer{SegmentKeys: p.m.limits.segmentKeys, Left: p.m.limits.answerBytes, Reads: true}}
	resp, err := query.RunTxn(o, r, &path)
	if err == nil && o.answer.Over {
		err = api.Errorf(api.KindTooLarge, "the results have more than %d bytes: give the ranges a limit or max_bytes", p.m.limits.answerBytes)
	}
	if err != nil {
		return nil, err
	}
	return resp, nil
}

var errReadOnly = api.Errorf(api.KindBadRequest, "the transaction can write: it needs a log entry")

// reader is the operator of transactions that write nothing.
type reader struct {
	p      *Published
	view   store.View
	answer query.Answer
}

func (o *reader) CurrentRevision() int64 { return o.p.Revision }

func (o *reader) Range(r *kvpb.RangeRequest) (*kvpb.RangeResponse, error) {
	src, done, err := o.p.source(o.view, r.Revision)
	if err != nil {
		return nil, err
	}
	defer done()
	resp, err := o.answer.Page(src, r)
	if err == nil {
		err = o.p.checkValues(o.view, r.Revision, resp.Kvs)
	}
	if err != nil {
		return nil, err
	}
	resp.Revision = o.p.Revision
	return resp, nil
}

func (o *reader) Put(*kvpb.PutRequest) (*kvpb.PutResponse, error) { return nil, errReadOnly }

func (o *reader) DeleteRange(*kvpb.DeleteRangeRequest) (*kvpb.DeleteRangeResponse, error) {
	return nil, errReadOnly
}

// Keys is how many live keys there are. It looks at one number for about a hundred of them.
func (p *Published) Keys() (n int64) {
	p.segments.Scan(func(s *stored.Segment) bool {
		n += s.Keys
		return true
	})
	return n
}

// DigestAt reads the digest as of an earlier index, as far as the store still
// has it: else it fails with store.ErrNotFound.
func (p *Published) DigestAt(index uint64) ([32]byte, error) {
	if index > p.Index {
		return [32]byte{}, store.ErrNotFound
	}
	view, err := p.m.st.Read(store.EndOf(index))
	if errors.Is(err, store.ErrDiscarded) {
		return [32]byte{}, store.ErrNotFound
	} else if err != nil {
		return [32]byte{}, err
	}
	defer view.Close()
	b, err := view.Get(stored.MetaKey)
	if err != nil {
		return [32]byte{}, err
	}
	m, err := stored.DecodeMeta(b)
	if err == nil && m.Index != index { // an older one, which happens to be left
		err = store.ErrNotFound
	}
	return m.Digest, err
}

// current returns a source for p's own revision. view is as of p.TS.
func (p *Published) current(view store.View) *pending.Source {
	return &pending.Source{Reader: stored.Reader{View: view, Segments: p.segments, Budget: p.budget, Live: p.m.live, ViewTS: p.TS}}
}

// earlier returns a source for a view as of ts, which is before p.TS. If the changes since then are
// known, it counts with p's segments instead of reading their rows.
func (p *Published) earlier(view store.View, ts store.TS) *pending.Source {
	src := &pending.Source{Reader: stored.Reader{View: view, TS: ts, Budget: p.budget, Live: p.m.live, ViewTS: ts}}
	if later, ok := p.m.live.Changes(ts, p.TS); ok {
		src.Segments, src.Later = p.segments, later
	}
	return src
}

// Budget is asked by a read now and then whether it may go on, and before it keeps
// more keys and values in memory, for how many bytes. Its error ends the read.
type Budget func(bytes int) error
