package mvcc

import (
	"errors"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/store"
)

// versionsPageMax bounds the events of one call of Versions.
const versionsPageMax = 1000

// Versions returns the changes of a range, newest first: the uncompacted ones, then the records
// as of the compacted revision together with the retained versions. Event.last is not set.
//
// Beside what it returns, a page costs at most one pass over the keys of the range, whatever
// was written to other keys.
func (p *Published) Versions(r *kvpb.VersionsRequest) (*kvpb.VersionsResponse, error) {
	if err := CheckVersions(r); err != nil {
		return nil, err
	}
	p, view, compacted, err := p.openHistory()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	defer compacted.Close()
	v := &versionsPage{
		p: p, r: r, src: p.current(view), limit: versionsPageMax, bytesLeft: p.m.limits.answerBytes,
		before: api.Position{Revision: p.Revision + 1},
		resp:   &kvpb.VersionsResponse{Revision: p.Revision, Compacted: p.Compacted},
	}
	if r.Limit > 0 {
		v.limit = int(min(r.Limit, versionsPageMax))
	}
	if r.MaxBytes > 0 {
		v.bytesLeft = int(min(r.MaxBytes, int64(v.bytesLeft)))
	}
	if r.Before != nil && r.Before.Revision <= p.Revision {
		v.before = api.Position{Revision: r.Before.Revision, Sub: r.Before.Sub}
	}
	before := v.before
	if err := v.uncompacted(); err != nil {
		return nil, err
	}
	if !v.resp.More && p.Compacted > 1 {
		v.before = before
		if err := v.compacted(p.earlier(compacted, p.compactedTS)); err != nil {
			return nil, err
		}
	}
	return v.resp, nil
}

// openHistory is open with a second view, as of the compacted revision. While that is open,
// the store keeps all later versions.
func (p *Published) openHistory() (_ *Published, view, compacted store.View, err error) {
	for {
		compacted, err = p.m.st.Read(p.compactedTS)
		if newer := p.m.Published(); errors.Is(err, store.ErrDiscarded) && newer.TS > p.TS {
			p = newer.Within(p.budget)
			continue
		} else if err != nil {
			return nil, nil, nil, err
		}
		if view, err = p.m.st.Read(p.TS); err != nil {
			compacted.Close()
		}
		return p, view, compacted, err
	}
}

// versionsPage gathers the answer of Versions.
type versionsPage struct {
	p         *Published
	r         *kvpb.VersionsRequest
	src       *source      // as of p
	before    api.Position // what is at or after it has been looked at
	limit     int
	bytesLeft int
	resp      *kvpb.VersionsResponse
}

// full reports whether the page ends before an event at a position, and if so sets More.
func (v *versionsPage) full(at api.Position) bool {
	if n := len(v.resp.Events); n >= v.limit || n > 0 && v.bytesLeft <= 0 {
		last := v.resp.Events[n-1]
		v.resp.More = at != api.Position{Revision: last.Kv.ModRevision, Sub: last.Sub}
	}
	return v.resp.More
}

func (v *versionsPage) add(e *kvpb.Event) error {
	size := 0
	for _, kv := range [...]*kvpb.KeyValue{e.Kv, e.PrevKv} {
		if kv == nil {
			continue
		}
		if v.r.KeysOnly {
			kv.Value = nil
		}
		size += kv.DataBytes() + kvOverheadBytes
	}
	if size > v.bytesLeft {
		if v.bytesLeft = 0; v.full(api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}) {
			return nil
		}
	}
	v.bytesLeft -= size
	v.resp.Events = append(v.resp.Events, e)
	return v.src.spend(size)
}

// compacted adds the versions up to the compacted revision. src is as of that.
func (v *versionsPage) compacted(src *source) error {
	if bound := (api.Position{Revision: v.p.Compacted + 1}); v.before.After(bound) {
		v.before = bound
	}
	top := &retained.Top{Limit: max(v.limit-len(v.resp.Events), 1), NewestFirst: true}
	rows, records := v.p.retainedReader(v.src, v.p.rules), v.p.retainedReader(src, v.p.rules)
	since := v.p.Revision // a rule must be this old to have the predecessors of those records
	err := records.Records(v.r.Key, v.r.RangeEnd, func(rec *retained.Version) (bool, error) {
		if rec.Version > 1 {
			since = v.p.Compacted
		}
		if v.before.After(rec.Position()) {
			top.Add(rec)
		}
		return true, nil
	})
	if err == nil {
		err = rows.Earlier(v.r.Key, v.r.RangeEnd, v.before, top)
	}
	if err != nil {
		return err
	}
	versions, more := top.Result()
	for _, version := range versions {
		if v.full(version.Position()) {
			return nil
		}
		from := rows
		if version.Live() {
			from = records
		}
		if err := v.addVersion(version, from, rows); err != nil || v.resp.More {
			return err
		}
	}
	if v.resp.More = more; more {
		return nil
	}
	complete, err := rows.Complete(v.r.Key, v.r.RangeEnd, since)
	v.resp.Truncated = !complete
	return err
}

// addVersion adds a version whose value is in from, and whose predecessor may be in rows.
func (v *versionsPage) addVersion(version *retained.Version, from, rows *retained.Reader) (err error) {
	e := eventOf(version)
	if e.Kv, err = keyValueOf(from, version, !v.r.KeysOnly); err != nil {
		return err
	}
	if v.r.PrevKv {
		prev, err := rows.Previous(version.Key, version.Mod)
		if err == nil && prev != nil && !prev.Deleted {
			e.PrevKv, err = keyValueOf(rows, prev, !v.r.KeysOnly)
		}
		if err != nil {
			return err
		}
	}
	return v.add(e)
}

func keyValueOf(r *retained.Reader, v *retained.Version, withValue bool) (kv *kvpb.KeyValue, err error) {
	if kv = eventOf(v).Kv; withValue {
		kv.Value, err = r.Value(v)
	}
	return kv, err
}
