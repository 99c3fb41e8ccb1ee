package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// CheckRangeAt validates a request for a range as of a revision or a time, as Check does for a command.
func CheckRangeAt(r *kvpb.RangeAtRequest) error {
	if len(r.GetKey())+len(r.GetRangeEnd()) > 0 {
		if e := feature.CheckKeys(r.Key, r.RangeEnd); e != nil {
			return e
		}
	}
	switch {
	case min(r.GetRevision(), r.GetTimeNanos(), r.GetLimit(), r.GetMaxBytes()) < 0:
		return api.Errorf(api.KindBadRequest, "revision, time, limit and max_bytes must not be negative")
	case (r.GetRevision() == 0) == (r.GetTimeNanos() == 0):
		return api.Errorf(api.KindBadRequest, "give either a revision or a time")
	}
	return nil
}

// RangeAt reads a range as of a revision or a time. now is the caller's clock: as in RevisionAt, a time after both now and p.Time
// is refused.
//
// Before the compacted revision, RangeAt answers from the versions that retention rules have kept. If those versions do not show
// exactly what the range contained, RangeAt fails with api.KindCompacted.
func (p *Published) RangeAt(r *kvpb.RangeAtRequest, now int64) (*kvpb.RangeAtResponse, error) {
	if err := CheckRangeAt(r); err != nil {
		return nil, err
	}
	if err := p.checkGaps(r.Revision); err != nil {
		return nil, err
	}
	// The open views keep the store from discarding p's history, so the reads below all use the same compacted revision.
	p, view, compacted, err := p.openHistory()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	defer compacted.Close()
	resp := &kvpb.RangeAtResponse{Revision: p.Revision, AtRevision: r.Revision}
	state := p.state(p.current(view))
	history := retention.History{Rows: retention.ReaderOf(state, p.rules), Compacted: p.Compacted}
	if r.TimeNanos != 0 {
		if resp.AtRevision, err = p.RevisionAt(r.TimeNanos, now); api.KindOf(err) == api.KindCompacted && len(r.Key) > 0 {
			resp.AtRevision, err = history.RevisionAt(r)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(r.Key) == 0 {
		err = stored.Readable(resp.AtRevision, p.Revision, p.Compacted)
	} else if err = p.rangeUncompacted(r, resp); api.KindOf(err) == api.KindCompacted && !api.IsPurged(err) {
		err = history.RangeAt(r, resp, p.m.limits.answerBytes, state.Spend)
	}
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// checkGaps refuses a read as of a revision that a restore has skipped. Such a revision is always compacted, but the retained
// versions would answer for it with the state of the backup.
func (p *Published) checkGaps(revision int64) error {
	gap := roster.GapAt(p.Roster, revision)
	if gap == nil {
		return nil
	}
	e := api.Errorf(api.KindCompacted, "revision %d does not exist, because a restore went from revision %d to %d: use a revision outside that gap",
		revision, gap.GetAfter(), gap.GetBefore())
	e.Compacted = p.Compacted
	return e
}

func (p *Published) rangeUncompacted(r *kvpb.RangeAtRequest, resp *kvpb.RangeAtResponse) error {
	page, err := p.Range(&kvpb.RangeRequest{
		Key: r.Key, RangeEnd: r.RangeEnd, Revision: resp.AtRevision, Limit: r.Limit, MaxBytes: r.MaxBytes, KeysOnly: r.KeysOnly,
	})
	resp.Kvs, resp.More = page.GetKvs(), page.GetMore()
	return err
}
