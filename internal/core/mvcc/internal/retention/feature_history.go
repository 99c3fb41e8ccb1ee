package retention

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ReaderOf returns a reader of the retained versions of a state, which has these rules.
func ReaderOf(s feature.State, rules *Rules) *Reader {
	return newReader(s.View(), rules, liveRecords{s})
}

// eventOf converts a version to an event, without its value.
func eventOf(v *Version) *kvpb.Event {
	e := &kvpb.Event{Kv: &kvpb.KeyValue{}}
	FillEvent(e, v)
	e.Kv.Key = bytes.Clone(v.Key)
	return e
}

// FillEvent is like eventOf, for an empty event that has an empty key-value. The event shares the version's key.
func FillEvent(e *kvpb.Event, v *Version) {
	kv := e.Kv
	kv.Key, kv.ModRevision, kv.TimeNanos, kv.Author, kv.Note, e.Sub = v.Key, v.Mod, v.Time, v.Author, v.Note, v.Sub
	if v.Deleted {
		e.Type, e.Expired, e.Purged = kvpb.Event_DELETE, v.Expired, v.Purged
		return
	}
	kv.CreateRevision, kv.Version, kv.Lease, kv.TtlMillis = v.Create, v.Version, v.Lease, v.TTL
}

func keyValueOf(r *Reader, v *Version, withValue bool) (kv *kvpb.KeyValue, err error) {
	kv = eventOf(v).Kv
	kv.BucketOwned = v.Owned
	if withValue {
		kv.Value, err = r.Value(v)
	}
	return kv, err
}

// History answers reads from before the compacted revision with the retained versions of the newest state.
type History struct {
	Rows      *Reader
	Compacted int64
}

// RevisionAt returns a revision at which the range had the same contents as at the request's time.
func (h History) RevisionAt(r *kvpb.RangeAtRequest) (int64, error) {
	revision, err := h.Rows.RevisionAt(r.Key, r.RangeEnd, r.TimeNanos)
	if err != nil {
		return 0, err
	}
	// The revision represents the time only if the state of every key in the range is known, including the keys of later pages.
	exact, unknown := false, []byte(nil)
	if revision > 0 {
		exact, unknown, err = h.Rows.At(r.Key, r.RangeEnd, Instant{Revision: revision, ByTime: true}, func(*Version) (bool, error) { return true, nil })
	}
	if err == nil && !exact {
		err = h.errNotRetained(r, unknown)
	}
	return revision, err
}

// RangeAt adds the keys as of resp.AtRevision to resp, up to about maxBytes. It calls spend with the size of each added key.
func (h History) RangeAt(r *kvpb.RangeAtRequest, resp *kvpb.RangeAtResponse, maxBytes int, spend func(bytes int) error) error {
	left := int64(maxBytes)
	if r.MaxBytes > 0 {
		left = min(left, r.MaxBytes)
	}
	exact, unknown, err := h.Rows.At(r.Key, r.RangeEnd, Instant{Revision: resp.AtRevision}, func(v *Version) (bool, error) {
		size := len(v.Key) + len(v.Author) + len(v.Note) + feature.KeyOverheadBytes
		if !r.KeysOnly {
			size += int(v.Size)
		}
		n := int64(len(resp.Kvs))
		left -= int64(size)
		if n > 0 && (left < 0 || n == r.Limit) {
			resp.More = true
			return false, nil
		}
		if err := spend(size); err != nil {
			return false, err
		}
		kv, err := keyValueOf(h.Rows, v, !r.KeysOnly)
		resp.Kvs = append(resp.Kvs, kv)
		return true, err
	})
	if err == nil && !exact {
		err = h.errNotRetained(r, unknown)
	}
	return err
}

// errNotRetained returns the error for a read before the compacted revision that the retained versions cannot answer. key, if not
// nil, is the key whose state is unknown.
func (h History) errNotRetained(r *kvpb.RangeAtRequest, key []byte) *api.Error {
	e := api.Errorf(api.KindCompacted, "revision %d has been compacted, up to %d", r.Revision, h.Compacted)
	if r.TimeNanos != 0 {
		e = api.Errorf(api.KindCompacted, "%s is before the uncompacted history", api.AppendTime(nil, r.TimeNanos))
	}
	if len(r.RangeEnd) == 0 {
		key = r.Key
	}
	if key != nil {
		e = api.Errorf(e.Kind, "%s, and the version that key %q had then is not retained", e.Message, key)
	} else {
		e.Message += ", and no retention rule covers the whole range at that point"
	}
	e.Compacted = h.Compacted
	return e
}

// HistoryPage adds events to a kvpb.VersionsResponse. It sets the response's More field when an event does not fit.
type HistoryPage interface {
	Full(at api.Position) bool
	Add(*kvpb.Event) error
}

// VersionsQuery is the part of a request for versions that History answers.
type VersionsQuery struct {
	Request *kvpb.VersionsRequest
	Before  api.Position // the page continues before this position
	Limit   int          // the number of events for which the page has room; at least 1
	Index   uint64       // the log index of the state that is read
}

// Versions adds to page the versions up to the compacted revision, newest first. records reads the keys as of that revision.
//
// Finding the newest versions takes a pass over the keys of the range, because no index has them in the order of revisions. For
// a request that continues within the compacted history, that pass also lists the versions of further pages, which then find them
// in cache. A first page lists only its own versions, which later requests for it find in cache until the next compaction.
func (h History) Versions(records *Reader, cache *Listings, q VersionsQuery, resp *kvpb.VersionsResponse, page HistoryPage) error {
	r := q.Request
	ask := ListQuery{Key: r.Key, End: r.RangeEnd, Before: q.Before, After: r.AfterRevision, Least: q.Limit + 1}
	id := listingID{key: string(r.Key), end: string(r.RangeEnd), after: r.AfterRevision, compacted: h.Compacted}
	if q.Before.Revision <= h.Compacted {
		ask.Bytes = cache.listingBytes()
	} else {
		ask.Before, id.firstPage = api.Position{Revision: h.Compacted + 1}, q.Limit
	}
	for {
		l := cache.take(id, q.Index, ask.Before)
		if l == nil {
			found, err := h.Rows.List(records, ask)
			if err != nil {
				return err
			}
			l = &listing{Listing: found, id: id, index: q.Index}
		}
		if err := h.addVersions(records, l.From(ask.Before), r, resp, page); err != nil || resp.More {
			if len(l.Refs) > 2*ask.Least || (id.firstPage > 0 && l.Read > 2*ask.Least) {
				cache.put(l)
			}
			return err
		}
		if !l.More {
			complete, err := h.complete(r, l.Rewritten, resp.Revision)
			resp.Truncated = !complete
			return err
		}
		ask.Before = l.Refs[len(l.Refs)-1].Position
	}
}

// addVersions adds the listed versions that are still stored to the page, until it is full.
func (h History) addVersions(records *Reader, refs []Ref, r *kvpb.VersionsRequest, resp *kvpb.VersionsResponse, page HistoryPage) error {
	var added Ref
	for _, ref := range refs {
		if ref.SameVersion(added) {
			continue
		}
		from := h.Rows
		if ref.Live() {
			from = records
		}
		v, err := from.Find(ref)
		if err != nil {
			return err
		} else if v == nil {
			continue
		}
		if page.Full(ref.Position) {
			return nil
		}
		e, err := h.event(v, from, r)
		if err == nil {
			err = page.Add(e)
		}
		if err != nil || resp.More {
			return err
		}
		added = ref
	}
	return nil
}

// complete reports whether no version that a request selects has been removed. rewritten is that of the range's listing, and
// revision is the store's.
func (h History) complete(r *kvpb.VersionsRequest, rewritten bool, revision int64) (bool, error) {
	if r.AfterRevision > 0 {
		return h.Rows.CompleteAfter(r.Key, r.RangeEnd, r.AfterRevision)
	}
	if rewritten { // the replaced versions were retained only if a retention rule existed before the compaction
		revision = h.Compacted
	}
	return h.Rows.Complete(r.Key, r.RangeEnd, revision)
}

// event converts a version to an event, and reads its value with the reader from.
func (h History) event(v *Version, from *Reader, r *kvpb.VersionsRequest) (e *kvpb.Event, err error) {
	e = eventOf(v)
	if e.Kv, err = keyValueOf(from, v, !r.KeysOnly); err != nil || !r.PrevKv || v.Version == 1 {
		return e, err
	}
	prev, err := h.Rows.Previous(v.Key, v.Mod)
	if err == nil && prev != nil && !prev.Deleted {
		e.PrevKv, err = keyValueOf(h.Rows, prev, !r.KeysOnly)
	}
	return e, err
}
