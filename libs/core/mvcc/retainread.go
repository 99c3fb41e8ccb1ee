package mvcc

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/store"
)

// readRetained calls fn with a reader as of a revision, 0 being the newest. Rules must be
// looked up in the reader's Rules: it can be of another state than p.
func (p *Published) readRetained(revision int64, fn func(*retained.Reader) error) error {
	p, view, err := p.open()
	if err != nil {
		return err
	}
	defer view.Close()
	src, done, err := p.source(view, revision)
	if err != nil {
		return err
	}
	defer done()
	rules := p.rules
	if src.view != view {
		if rules, err = retained.ReadRules(src.view); err != nil {
			return err
		}
	}
	return fn(p.retainedReader(src, rules))
}

func (p *Published) retainedReader(src *source, rules *retained.Rules) *retained.Reader {
	return retained.NewReader(src.view, rules, &liveRecords{src: src, st: p.m.st})
}

// liveRecords implements retained.Live.
type liveRecords struct {
	src *source
	b   *batch      // for the applier
	st  store.State // for others
}

// versionOf converts a record. The version shares its key and value.
func versionOf(key []byte, rec *record) *retained.Version {
	return &retained.Version{
		Key: key, Mod: rec.mod, Sub: int64(rec.sub), Create: rec.create, Version: rec.version, Lease: rec.lease, TTL: rec.ttl,
		Size: int64(rec.size), Value: rec.value, Time: rec.stamp.time, Author: rec.stamp.author, Note: rec.stamp.note,
	}
}

// eventOf converts a version, without its value.
func eventOf(v *retained.Version) *kvpb.Event {
	kv := &kvpb.KeyValue{Key: bytes.Clone(v.Key), ModRevision: v.Mod, TimeNanos: v.Time, Author: v.Author, Note: v.Note}
	if v.Deleted {
		return &kvpb.Event{Type: kvpb.Event_DELETE, Kv: kv, Sub: v.Sub, Expired: v.Expired, Purged: v.Purged}
	}
	kv.CreateRevision, kv.Version, kv.Lease, kv.TtlMillis = v.Create, v.Version, v.Lease, v.TTL
	return &kvpb.Event{Kv: kv, Sub: v.Sub}
}

func (l *liveRecords) Get(key []byte) (*retained.Version, error) {
	rec, found, err := l.src.get(key)
	if err != nil || !found {
		return nil, err
	}
	if len(rec.value) > retained.InlineBytes {
		rec.value = nil // a read keeps many versions, and only then asks its budget for values
	}
	return versionOf(key, &rec), nil
}

func (l *liveRecords) Replaced(key []byte, brief bool) (*retained.Version, error) {
	l.src.ts-- // hides the current command's writes
	rec, found, err := l.src.headOr(key, !brief)
	l.src.ts++
	if err != nil || !found {
		return nil, err
	}
	return versionOf(key, &rec), nil
}

func (l *liveRecords) Scan(key, end []byte, fn func(*retained.Version) (bool, error)) error {
	return l.src.scan(key, end, false, func(i *item) (bool, error) {
		rec, err := i.record()
		if err != nil {
			return false, err
		}
		v := versionOf(bytes.Clone(i.key), rec)
		v.Value = nil // the iterator reuses its memory
		return fn(v)
	})
}

func (l *liveRecords) About(key, end []byte) (int, error) { return l.src.about(key, end) }

func (l *liveRecords) Check() error { return l.src.spend(0) }

// errValueMoved ends a read that is so old that the values it refers to have been copied, and
// their originals compacted, since.
var errValueMoved = api.Errorf(api.KindCompacted, "the state that was being read has been compacted: start again at a later revision")

func (l *liveRecords) Value(key []byte, at store.TS) ([]byte, error) {
	src, st := l.src, l.st
	if l.b != nil {
		st = l.b.m.st
	}
	switch {
	case at == 0:
	case l.b != nil && at >= l.src.viewTS:
		src = &source{view: l.src.view, over: l.src.over, ts: at}
	default:
		view, err := st.Read(at)
		if l.b == nil && errors.Is(err, store.ErrDiscarded) {
			return nil, errValueMoved
		} else if err != nil {
			return nil, err
		}
		defer view.Close()
		src = &source{view: view}
	}
	rec, found, err := src.get(key)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%w: the retained value of key %q is missing", store.ErrCorrupt, key)
	}
	return src.value(key, &rec)
}
