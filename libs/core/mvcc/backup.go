package mvcc

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/journal"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/save"
	"github.com/kvorum/kvorum/libs/core/store"
)

// BackupQuery asks for one page of a backup. All pages are of the same state as the first one,
// whichever node answers.
type BackupQuery = save.BackupQuery

// NewBackupQuery returns an *api.Error for an invalid request.
func NewBackupQuery(ask *kvpb.BackupRequest) (*BackupQuery, error) {
	return save.NewQuery(ask, len(backupParts))
}

// Backup returns an encoded page of up to about maxBytes. now and cluster are recorded in the pages.
func (p *Published) Backup(q *BackupQuery, now int64, cluster uint64, maxBytes int) (page []byte, err error) {
	s := save.Source{
		Store: backupStore{p}, Features: backupParts, Cluster: cluster, Roster: p.Roster, Now: now,
		MaxBytes: min(maxBytes, p.m.limits.answerBytes),
	}
	return s.Page(q)
}

// NextEntry is the number that the next entry of the journal gets; 0 below cluster version 3.
func (p *Published) NextEntry() uint64 { return journal.Next(p.Roster, p.journaled) }

// backupStore implements save.Store.
type backupStore struct{ p *Published }

func (s backupStore) Open(revision int64) (*save.Snapshot, error) {
	p, view, err := s.p.open()
	if err != nil {
		return nil, err
	}
	state := &save.Snapshot{TS: p.TS, Revision: cmp.Or(revision, p.Revision), Roster: p.Roster, Term: p.Term}
	src, done, err := p.source(view, revision)
	state.Newest = state.Revision == p.Revision
	if !state.Newest {
		view.Close()
		if err != nil {
			return nil, err
		}
		state.TS = src.ts
		if state.Roster, err = readRoster(src.view); err != nil {
			done()
			return nil, err
		}
	}
	state.View, state.Count = src.view, func() (int64, error) { return src.count([]byte{0}, []byte{0}) }
	return state, nil
}

func (s backupStore) ReadAt(ts store.TS, revision int64) (store.View, error) {
	return s.p.readAt(ts, revision)
}

func (s backupStore) Read(view store.View, ts store.TS) save.State {
	return backupState{s.p.state(&source{view: view, ts: ts, budget: s.p.budget})}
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

// backupState implements save.State.
type backupState struct{ *featureState }

func (s backupState) Auth() (*auth.State, error) { return readAuth(s.src.view) }

func (s backupState) Leases(after int64, fn func(id, ttlMillis int64) (bool, error)) error {
	return scanLeases(s.src.view, after, func(id int64, l *lease) (bool, error) { return fn(id, l.ttlMillis) })
}

func (s backupState) Keys(from []byte, more func(key []byte) bool, fn func(kv *kvpb.KeyValue, sub int64)) error {
	var kv kvpb.KeyValue
	return s.src.scan(from, []byte{0}, false, func(i *item) (bool, error) {
		if !more(i.key) {
			return false, nil
		}
		rec, err := i.record()
		if err != nil {
			return false, err
		}
		rec.show(&kv, i.key, rec.value)
		if rec.chunks() > 0 {
			if kv.Value, err = s.src.value(i.key, rec); err != nil {
				return false, err
			}
		}
		fn(&kv, int64(rec.sub))
		return true, nil
	})
}
