package mvcc

import (
	"cmp"
	"errors"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// versionsPageMax bounds the events of one call of Versions.
const versionsPageMax = 1000

// CheckVersions validates a request for versions, as Check does for a command.
func CheckVersions(r *kvpb.VersionsRequest) error {
	if e := feature.CheckKeys(r.GetKey(), r.GetRangeEnd()); e != nil {
		return e
	}
	if min(r.Limit, r.MaxBytes, r.Before.GetRevision(), r.Before.GetSub(), r.AfterRevision) < 0 {
		return api.Errorf(api.KindBadRequest, "limit, max_bytes, before and after_revision must not be negative")
	}
	return nil
}

// Versions returns the changes of a range, newest first. It lists the changes after the compacted revision first. Then it lists
// the records as of the compacted revision, together with the versions that retention rules have kept. Event.last is not set.
// A put whose value is hidden has Event.purged instead of the value.
//
// Apart from the events that it returns, a page costs at most a few passes over the keys of the range, however much was written
// to other keys.
func (p *Published) Versions(r *kvpb.VersionsRequest) (*kvpb.VersionsResponse, error) {
	if err := CheckVersions(r); err != nil {
		return nil, err
	}
	newest := r.Before.GetRevision() // the newest revision of which the page can have changes
	if r.Before.GetSub() == 0 {
		newest--
	}
	if err := cmp.Or(p.checkGaps(newest), p.checkGaps(r.AfterRevision)); err != nil {
		return nil, err
	}
	p, view, compacted, err := p.openHistory()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	defer compacted.Close()
	v := &versionsPage{
		p: p, r: r, src: p.current(view), marks: p.marks(view, 0), limit: versionsPageMax, bytesLeft: p.m.limits.answerBytes,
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
	if !v.resp.More && p.Compacted > max(r.AfterRevision, 1) {
		v.before = before
		if err := v.compacted(p.earlier(compacted, p.compactedTS)); err != nil {
			return nil, err
		}
	}
	if !v.resp.More && r.AfterRevision > 0 {
		if v.resp.TtlsChanged, err = v.ttlsChanged(); err != nil {
			return nil, err
		}
	}
	return v.resp, nil
}

// openHistory is like open, but also returns a view as of the compacted revision. While that view is open, the store keeps all
// later versions.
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
	src       *pending.Source // reads the state as of p
	marks     *markReader
	before    api.Position // the changes at and after this position have been handled
	limit     int
	bytesLeft int
	resp      *kvpb.VersionsResponse
}

// Full reports whether the page must end before the event at the given position, and if so sets More in the response.
func (v *versionsPage) Full(at api.Position) bool {
	if n := len(v.resp.Events); n >= v.limit || (n > 0 && v.bytesLeft <= 0) {
		last := v.resp.Events[n-1]
		v.resp.More = at != api.Position{Revision: last.Kv.ModRevision, Sub: last.Sub}
	}
	return v.resp.More
}

// Add adds an event to the page, or sets More in the response if the event does not fit.
func (v *versionsPage) Add(e *kvpb.Event) error {
	size := 0
	for _, kv := range [...]*kvpb.KeyValue{e.Kv, e.PrevKv} {
		if kv == nil {
			continue
		}
		if v.r.KeysOnly {
			kv.Value = nil
		}
		switch purge, err := v.marks.hiding(kv); {
		case err != nil:
			return err
		case purge != 0 && kv == e.Kv:
			e.Purged, kv.Value = true, nil
		case purge != 0:
			e.PrevKv = nil
			continue
		}
		size += kv.DataBytes() + feature.KeyOverheadBytes
	}
	if size > v.bytesLeft {
		v.bytesLeft = 0
		if v.Full(api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}) {
			return nil
		}
	}
	v.bytesLeft -= size
	v.resp.Events = append(v.resp.Events, e)
	return v.src.Spend(size)
}

// compacted adds the versions up to the compacted revision. src reads as of that revision.
func (v *versionsPage) compacted(src *pending.Source) error {
	h := retention.History{Rows: retention.ReaderOf(v.p.state(v.src), v.p.rules), Compacted: v.p.Compacted}
	q := retention.VersionsQuery{Request: v.r, Before: v.before, Limit: max(v.limit-len(v.resp.Events), 1), Index: v.p.Index}
	return h.Versions(retention.ReaderOf(v.p.state(src), v.p.rules), v.p.m.listings, q, v.resp, v)
}

// ttlsChanged reports whether a bucket in the range may have changed its time to live since the request's after_revision, or
// since the compacted revision if that is later.
func (v *versionsPage) ttlsChanged() (bool, error) {
	since, err := stored.RevisionTS(v.src.View, min(max(v.r.AfterRevision, v.p.Compacted), v.p.Revision))
	if err != nil {
		return false, err
	}
	return buckets.TTLChanged(v.src.View, keyspace.Of(v.r.Key, v.r.RangeEnd), since)
}
