package store

import (
	"context"

	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/hub"
)

var _ hub.Resumer = source{}

// Resumable implements hub.Resumer. A compaction that a client of this gateway asked for
// cancels watches as it does in etcd.
func (s source) Resumable(ctx context.Context, key, end string, from, compacted int64) (bool, error) {
	if from < s.compactedByClient.Load() {
		return false, nil
	}
	unchanged, err := s.noRecentEvents(ctx, key, end, from, compacted)
	if err == nil && !unchanged && end == "" {
		unchanged, err = s.keyOlderThan(ctx, key, from, compacted)
	}
	// KindCompacted: there has been another compaction, which the next attempt will know.
	if kind := api.KindOf(err); kind.Retryable() || kind == api.KindCompacted {
		return false, err
	}
	return unchanged, nil
}

// noRecentEvents consults the events that a node keeps in memory regardless of compaction.
// They include deletes, which leave no trace in the compacted state.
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

// keyOlderThan reports whether a key exists at the compacted revision and was last written
// before from. A missing key proves nothing: it may have been deleted.
func (s source) keyOlderThan(ctx context.Context, key string, from, compacted int64) (bool, error) {
	resp := new(kvpb.RangeResponse)
	_, err := s.Exchange(ctx, api.SubjectRange, &kvpb.RangeRequest{
		Key: []byte(key), Revision: compacted, MinRevision: compacted, Serializable: true, KeysOnly: true,
	}, resp)
	return err == nil && len(resp.Kvs) == 1 && resp.Kvs[0].ModRevision < from, err
}
