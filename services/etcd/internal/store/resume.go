package store

import (
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/services/etcd/hub"
)

var _ hub.Resumer = source{}

// Resumable implements hub.Resumer. It reports false if a client of this gateway has requested a compaction beyond from, so that
// such a compaction cancels watches as it does in etcd.
func (s source) Resumable(ctx context.Context, key, end string, from, compacted int64) (bool, error) {
	if from < s.compactedByClient.Load() {
		return false, nil
	}
	unchanged, err := s.noRecentEvents(ctx, key, end, from, compacted)
	if err == nil && !unchanged && end == "" {
		unchanged, err = s.keyUnchanged(ctx, key, from, compacted)
	}
	// KindCompacted means that there has been another compaction. The next attempt will use the new compacted revision.
	if kind := api.KindOf(err); kind.Retryable() || kind == api.KindCompacted {
		return false, err
	}
	return unchanged, nil
}

// noRecentEvents reports whether a key range is known to have had no event in the revisions [from, compacted). It consults the
// events that a node keeps in memory regardless of compaction. Those events include deletes, which leave no trace in the
// compacted state.
func (s source) noRecentEvents(ctx context.Context, key, end string, from, compacted int64) (bool, error) {
	after := api.End(from - 1)
	page, err := s.Page(ctx, &kvpb.FeedRequest{
		After: position.Wire(after), Key: []byte(key), RangeEnd: []byte(end), MaxBytes: 1,
	})
	switch {
	case api.KindOf(err) == api.KindCompacted:
		return false, nil
	case err != nil:
		return false, err
	case len(page.Events) > 0:
		return page.Events[0].Kv.ModRevision >= compacted, nil
	}
	return page.Through.GetRevision() >= compacted, nil
}

// keyUnchanged reports whether a client that has followed a key up to the revision before from has its state at the compacted
// revision. The key's age does not prove that if a restore has lost that revision: the client may have seen a put that is lost too.
func (s source) keyUnchanged(ctx context.Context, key string, from, compacted int64) (bool, error) {
	if older, err := s.keyOlderThan(ctx, key, from, compacted); !older {
		return false, err
	}
	// Only a position among the revisions that a restore has skipped makes this request fail as compacted.
	_, err := s.Exchange(ctx, api.SubjectVersions, &kvpb.VersionsRequest{
		Key: []byte(key), Before: &kvpb.Position{Revision: from}, Limit: 1, KeysOnly: true,
	}, new(kvpb.VersionsResponse))
	if api.KindOf(err) == api.KindCompacted {
		return false, nil
	}
	return err == nil, err
}

// keyOlderThan reports whether a key exists at the compacted revision and was last written
// before from. A missing key proves nothing: it may have been deleted.
func (s source) keyOlderThan(ctx context.Context, key string, from, compacted int64) (bool, error) {
	resp := new(kvpb.RangeResponse)
	_, err := s.Exchange(ctx, api.SubjectRange, &kvpb.RangeRequest{
		Key: []byte(key), Revision: compacted, MinRevision: compacted, Serializable: true, KeysOnly: true,
	}, resp)
	return err == nil && len(resp.Kvs) == 1 && resp.Kvs[0].ModRevision < from, err
}
