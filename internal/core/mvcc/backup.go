package mvcc

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// BackupQuery asks for one page of a backup. All pages show the same state as the first page, whichever node answers.
type BackupQuery = backuppages.BackupQuery

// NewBackupQuery returns an *api.Error for an invalid request.
func NewBackupQuery(ask *kvpb.BackupRequest) (*BackupQuery, error) {
	return backuppages.NewBackupQuery(ask, len(backupParts))
}

// Backup returns one encoded page of a backup, of up to about maxBytes. The time now and the cluster's id are recorded in the
// pages.
func (p *Published) Backup(q *BackupQuery, now int64, cluster uint64, maxBytes int) (page []byte, err error) {
	s := backuppages.Source{
		Store: backupStore{p}, Features: backupParts, Cluster: cluster, Roster: p.Roster, Now: now,
		MaxBytes: min(maxBytes, p.m.limits.answerBytes),
	}
	return s.Page(q)
}

// NextEntry returns the number of the journal's next entry, or 0 below cluster version 3.
func (p *Published) NextEntry() uint64 { return backuppages.NextJournalNumber(p.Roster, p.journaled) }

// backupStore implements backuppages.SourceStore.
type backupStore struct{ p *Published }

func (s backupStore) Open(revision int64) (*backuppages.Snapshot, error) {
	p, view, err := s.p.open()
	if err != nil {
		return nil, err
	}
	state := &backuppages.Snapshot{TS: p.TS, Revision: cmp.Or(revision, p.Revision), Roster: p.Roster, Term: p.Term}
	src, done, err := p.source(view, revision)
	state.Newest = state.Revision == p.Revision
	if !state.Newest {
		view.Close()
		if err != nil {
			return nil, err
		}
		state.TS, state.Purged = src.TS, src.TS < p.purges.Effective.TS
		if state.Roster, err = readRoster(src.View); err != nil {
			done()
			return nil, err
		}
	}
	state.View, state.Count = src.View, func() (int64, error) { return src.Count([]byte{0}, []byte{0}) }
	return state, nil
}

func (s backupStore) ReadAt(ts store.TS, revision int64) (store.View, error) {
	return s.p.readAt(ts, revision)
}

func (s backupStore) Read(view store.View, ts store.TS) backuppages.SourceState {
	return backupState{s.p.state(&pending.Source{View: view, TS: ts, Budget: s.p.budget})}
}

func (s backupStore) Events(revision int64) ([]*kvpb.Event, bool, error) {
	page, err := s.p.Events(EventQuery{After: api.End(revision - 1)})
	if api.KindOf(err) == api.KindCompacted {
		return nil, false, nil
	} else if err != nil || api.End(revision).After(page.Through) {
		return nil, false, err
	}
	return slices.DeleteFunc(page.Events, func(e *kvpb.Event) bool { return e.Kv.ModRevision > revision }), true, nil
}

// backupState implements backuppages.SourceState.
type backupState struct{ *featureState }

func (s backupState) Auth() (*auth.State, error) { return readAuth(s.src.View) }

func (s backupState) Leases(after int64, fn func(id, ttlMillis int64) (bool, error)) error {
	return stored.ScanLeases(s.src.View, after, func(id int64, l *stored.Lease) (bool, error) { return fn(id, l.TTLMillis) })
}

func (s backupState) Keys(from []byte, more func(key []byte) bool, fn func(kv *kvpb.KeyValue, sub int64)) error {
	var kv kvpb.KeyValue
	return s.src.Scan(from, []byte{0}, false, func(i *stored.Item) (bool, error) {
		if !more(i.Key) {
			return false, nil
		}
		rec, err := i.Record()
		if err != nil {
			return false, err
		}
		rec.Show(&kv, i.Key, rec.Value)
		if rec.Chunks() > 0 {
			if kv.Value, err = s.src.Value(i.Key, rec); err != nil {
				return false, err
			}
		}
		fn(&kv, int64(rec.Sub))
		return true, nil
	})
}
