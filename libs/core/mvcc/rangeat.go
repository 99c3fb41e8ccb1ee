package mvcc

import (
	"errors"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// RangeAt reads a range as of a revision or a time. now is the cluster's time, which
// tells the past from the future. Before the compacted revision it answers from retained
// versions; if they do not show exactly what the range was, it fails with compacted.
func (p *Published) RangeAt(r *kvpb.RangeAtRequest, now int64) (*kvpb.RangeAtResponse, error) {
	if err := CheckRangeAt(r); err != nil {
		return nil, err
	}
	// While the views are open, p is not replaced by a state with another compacted revision.
	p, view, compacted, err := p.openHistory()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	defer compacted.Close()
	resp := &kvpb.RangeAtResponse{Revision: p.Revision, AtRevision: r.Revision}
	rows := p.retainedReader(p.current(view), p.rules)
	if r.TimeNanos != 0 {
		if resp.AtRevision, err = p.resolveTime(rows, r, now); err != nil {
			return nil, err
		}
	}
	if len(r.Key) == 0 {
		err = readable(resp.AtRevision, p.Revision, p.Compacted)
	} else if err = p.rangeUncompacted(r, resp); isCompacted(err) {
		err = p.rangeRetained(rows, r, resp)
	}
	if err != nil {
		return nil, err
	}
	return resp, nil
}

func isCompacted(err error) bool {
	var e *api.Error
	return errors.As(err, &e) && e.Kind == api.KindCompacted
}

// resolveTime returns a revision at which the range was as at the request's time. It is the
// store's revision at that time unless that has been compacted.
func (p *Published) resolveTime(rows *retained.Reader, r *kvpb.RangeAtRequest, now int64) (int64, error) {
	revision, refusal := p.RevisionAt(r.TimeNanos, now)
	if !isCompacted(refusal) || len(r.Key) == 0 {
		return revision, refusal
	}
	revision, err := rows.RevisionAt(r.Key, r.RangeEnd, r.TimeNanos)
	if err != nil {
		return 0, err
	}
	// The revision stands for the time only if all keys are known, also those of later pages.
	exact, unknown := false, []byte(nil)
	if revision > 0 {
		exact, unknown, err = rows.At(r.Key, r.RangeEnd, retained.Instant{Revision: revision, ByTime: true}, func(*retained.Version) (bool, error) { return true, nil })
	}
	if err == nil && !exact {
		err = p.errNotRetained(r, unknown)
	}
	return revision, err
}

func (p *Published) rangeUncompacted(r *kvpb.RangeAtRequest, resp *kvpb.RangeAtResponse) error {
	page, err := p.Range(&kvpb.RangeRequest{
		Key: r.Key, RangeEnd: r.RangeEnd, Revision: resp.AtRevision, Limit: r.Limit, MaxBytes: r.MaxBytes, KeysOnly: r.KeysOnly,
	})
	resp.Kvs, resp.More = page.GetKvs(), page.GetMore()
	return err
}

func (p *Published) rangeRetained(rows *retained.Reader, r *kvpb.RangeAtRequest, resp *kvpb.RangeAtResponse) error {
	src, left := source{budget: p.budget}, int64(p.m.limits.answerBytes)
	if r.MaxBytes > 0 {
		left = min(left, r.MaxBytes)
	}
	exact, unknown, err := rows.At(r.Key, r.RangeEnd, retained.Instant{Revision: resp.AtRevision}, func(v *retained.Version) (bool, error) {
		size := len(v.Key) + len(v.Author) + len(v.Note) + kvOverheadBytes
		if !r.KeysOnly {
			size += int(v.Size)
		}
		n := int64(len(resp.Kvs))
		if left -= int64(size); n > 0 && (left < 0 || n == r.Limit) {
			resp.More = true
			return false, nil
		}
		if err := src.spend(size); err != nil {
			return false, err
		}
		kv, err := keyValueOf(rows, v, !r.KeysOnly)
		resp.Kvs = append(resp.Kvs, kv)
		return true, err
	})
	if err == nil && !exact {
		err = p.errNotRetained(r, unknown)
	}
	return err
}

// errNotRetained refuses a read before the compacted revision. key, if not nil, is not known.
func (p *Published) errNotRetained(r *kvpb.RangeAtRequest, key []byte) *api.Error {
	e := api.Errorf(api.KindCompacted, "revision %d has been compacted, up to %d", r.Revision, p.Compacted)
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
	e.Compacted = p.Compacted
	return e
}
