package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A value is hidden if an effective mark (purges.go) covers its key, and the value had been replaced or deleted when that purge
// ended. A value that a retention rule still keeps is not hidden: so a bucket's purge cannot reach what an administrator retains.
//
// Reads gather their answers as if there were no marks, and then check the values in them. So a purge can only refuse an answer as
// a whole, and never changes which events it has.

// Hidden returns the revision of the newest purge that hides values, or 0. Events of later revisions have no hidden values.
func (p *Published) Hidden() int64 { return p.purges.Effective.Revision }

// Unhidden returns p for reads that ignore purges. The caller decides with CheckEvents who may see the values.
func (p *Published) Unhidden() *Published {
	all := *p
	all.purges = stored.Purges{}
	return &all
}

// CheckEvents fails as compacted if events, which are in the order of their positions, have a hidden value or previous value. The
// error's Compacted is the revision after that purge, at which a watch can begin. Events itself ignores purges, because readers that
// already follow the store must get every event.
func (p *Published) CheckEvents(events []*kvpb.Event) error {
	if len(events) == 0 || events[0].Kv.ModRevision > p.Hidden() {
		return nil
	}
	p, view, err := p.open()
	if err != nil {
		return err
	}
	defer view.Close()
	marks := p.marks(view, 0)
	for _, e := range events {
		if e.Kv.ModRevision > p.Hidden() {
			break
		}
		for _, kv := range [...]*kvpb.KeyValue{e.Kv, e.PrevKv} {
			if purge, err := marks.hiding(kv); err != nil {
				return err
			} else if purge != 0 {
				return errPurged(kv, purge+1)
			}
		}
	}
	return nil
}

// checkValues fails as compacted if a read as of a revision, 0 being the newest, has found a hidden value. view is p's own.
func (p *Published) checkValues(view store.View, revision int64, kvs []*kvpb.KeyValue) error {
	if revision == 0 || revision >= p.Hidden() {
		return nil
	}
	return p.marks(view, revision).check(kvs, p.Compacted)
}

// checkValues is like Published.checkValues, for a range in a transaction that writes. It makes no exception for retained
// values, because the published rules depend on where the batch began.
func (b *batch) checkValues(revision int64, kvs []*kvpb.KeyValue) error {
	p := b.m.Published()
	if revision == 0 || revision >= p.Hidden() {
		return nil
	}
	left := loggedMarksMax
	marks := markReader{p: p, now: &b.Src, from: revision + 1, marked: map[string]bool{}, spend: func() error {
		if left--; left < 0 {
			return errManyPurges
		}
		return nil
	}}
	return marks.check(kvs, b.meta.Compacted)
}

var errManyPurges = api.Errorf(api.KindTooLarge,
	"a range of the transaction must be checked against more than %d later purges: read it in a request that writes nothing", loggedMarksMax)

func errPurged(kv *kvpb.KeyValue, compacted int64) error {
	e := api.Errorf(api.KindCompacted, "the value that key %q got in revision %d has been purged", kv.Key, kv.ModRevision)
	e.ModRevision, e.Compacted = kv.ModRevision, compacted
	return e
}

// markReader finds the marks that hide the values of one answer.
type markReader struct {
	p      *Published
	now    *pending.Source   // reads a state that is not older than p
	rules  *retention.Reader // nil if retained values are hidden too
	from   int64             // the marks of earlier revisions cannot hide a value of the answer
	marked map[string]bool   // caches whether any state key has a prefix
	spend  func() error      // is called for each mark
}

// marks returns a reader of the marks after a revision. view is p's own.
func (p *Published) marks(view store.View, after int64) *markReader {
	now := p.current(view)
	return &markReader{
		p: p, now: now, rules: retention.ReaderOf(p.state(now), p.rules), from: max(after+1, p.Compacted),
		marked: map[string]bool{}, spend: func() error { return now.Spend(0) },
	}
}

// check returns an error for the first hidden value. Gateways take the error's Compacted for the store's, so it must be that.
func (r *markReader) check(kvs []*kvpb.KeyValue, compacted int64) error {
	for _, kv := range kvs {
		if purge, err := r.hiding(kv); err != nil {
			return err
		} else if purge != 0 {
			return errPurged(kv, compacted)
		}
	}
	return nil
}

// hiding returns the revision of a purge that hides the value of kv, or 0. kv may be nil.
func (r *markReader) hiding(kv *kvpb.KeyValue) (purge int64, err error) {
	if len(kv.GetValue()) == 0 || max(kv.ModRevision, r.from) > r.p.Hidden() {
		return 0, nil
	}
	prefixes, err := r.prefixes(kv.Key)
	if err != nil || len(prefixes) == 0 {
		return 0, err
	}
	if current, err := isCurrent(r.now, kv); err != nil || current {
		return 0, err
	}
	for i := 0; i < len(prefixes) && purge == 0 && err == nil; i++ {
		err = stored.ScanPurges(r.now.View, prefixes[i], max(kv.ModRevision, r.from), r.p.purges.Effective, func(m *stored.PurgeMark) (bool, error) {
			hides, err := r.hides(m, kv)
			if hides {
				purge = m.Revision
			}
			return !hides, err
		})
	}
	if err != nil || purge == 0 || r.rules == nil {
		return purge, err
	}
	if kept, err := r.rules.Keeps(kv.Key, kv.ModRevision); err != nil || kept {
		return 0, err
	}
	return purge, nil
}

// prefixes returns the prefixes of state keys under which there may be marks that cover a key. For a key in folders without any
// mark, it reads the store only once for each folder.
func (r *markReader) prefixes(key []byte) (prefixes [][]byte, err error) {
	folders := stored.PurgeFolders(key)
	for _, folder := range folders {
		ranges := stored.PurgeNameKey(folder, nil)
		if marked, err := r.isMarked(ranges); err != nil {
			return nil, err
		} else if marked {
			prefixes = append(prefixes, ranges)
		}
	}
	folder := folders[len(folders)-1]
	marked, err := r.isMarked(stored.PurgeFolderKey(folder))
	if marked && len(key) > len(folder) {
		prefixes = append(prefixes, stored.PurgeNameKey(folder, key[len(folder):]))
	}
	return prefixes, err
}

func (r *markReader) isMarked(prefix []byte) (bool, error) {
	if marked, known := r.marked[string(prefix)]; known {
		return marked, nil
	}
	it := r.now.View.Scan(prefix, keyspace.PrefixEnd(prefix), false)
	defer it.Close()
	marked := it.Next()
	r.marked[string(prefix)] = marked
	return marked, it.Err()
}

// hides reports whether a mark covers a version that is not newer than the mark.
func (r *markReader) hides(m *stored.PurgeMark, kv *kvpb.KeyValue) (bool, error) {
	if err := r.spend(); err != nil {
		return false, err
	}
	selected := keyspace.Contains(m.Key, m.End, kv.Key) && (len(m.Filter) == 0 || bucket.NewFilter("", m.Filter).Match(kv.Key))
	if !selected || (m.Before > 0 && kv.ModRevision >= m.Before) {
		return false, nil
	}
	then, err := r.p.readAt(m.TS, m.Revision)
	if err != nil {
		return false, err
	}
	defer then.Close()
	current, err := isCurrent(pending.SourceOf(then), kv)
	return err == nil && !current, err
}

// isCurrent reports whether kv is the version that its key has in a source.
func isCurrent(src *pending.Source, kv *kvpb.KeyValue) (bool, error) {
	rec, found, err := src.Get(kv.Key)
	return found && rec.Mod == kv.ModRevision, err
}
