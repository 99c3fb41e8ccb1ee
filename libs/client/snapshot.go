package client

import (
	"bytes"
	"context"
	"iter"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/treap"
)

// Snapshot is all keys of a span at one revision, in memory. It never changes and is safe
// for concurrent use. Snapshots share their values: do not modify them. The zero value is empty.
type Snapshot struct {
	revision   int64
	clusterUID string
	keys       treap.Map[KeyValue]
}

// Snapshot reads all keys of a span at the newest revision. It fails with ErrCompacted if
// that revision is compacted before the last page is read.
func (c *Client) Snapshot(ctx context.Context, s Span) (*Snapshot, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	ctx, snap := OneStore(ctx), &Snapshot{}
	for req := rangeRequest(s, nil); ; {
		var page kvpb.RangeResponse
		if err := c.page(ctx, api.SubjectRange, req, &page); err != nil {
			return nil, err
		}
		if req.Revision == 0 {
			snap.revision, snap.clusterUID = page.GetRevision(), pinOf(ctx).known()
		}
		for _, kv := range page.GetKvs() {
			stored := optional(kv)
			snap.keys = snap.keys.Set(stored.Key, stored)
		}
		if !page.GetMore() || len(page.GetKvs()) == 0 {
			return snap, nil
		}
		req = nextPage(req, &page)
	}
}

// Revision is the revision at which the span had these keys.
func (s *Snapshot) Revision() int64 { return s.revision }

// ClusterUID identifies the store that Revision belongs to: see OneStore. It is empty if the server has not told it.
func (s *Snapshot) ClusterUID() string { return s.clusterUID }

// Len is the number of keys.
func (s *Snapshot) Len() int { return s.keys.Len() }

// Get returns a key and whether it exists.
func (s *Snapshot) Get(key string) (KeyValue, bool) {
	if kv := s.keys.Get(key); kv != nil {
		return *kv, true
	}
	return KeyValue{}, false
}

// List iterates in order over the keys that begin with prefix; over all keys for "".
func (s *Snapshot) List(prefix string) iter.Seq[KeyValue] {
	return func(yield func(KeyValue) bool) {
		for kv := range s.keys.From(prefix) {
			if !strings.HasPrefix(kv.Key, prefix) || !yield(*kv) {
				return
			}
		}
	}
}

// Changes iterates in key order over the events that turn the earlier snapshot since into s. There is one event for each key that
// differs. An event's Prev is set if the key existed, and its Position is not set. Between snapshots of one View, the cost
// depends on the number of changes, unless the view had to read all its keys again.
func (s *Snapshot) Changes(since *Snapshot) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for from, to := range treap.Diff(since.keys, s.keys) {
			var e Event
			if from != nil {
				e.Prev = new(*from)
			}
			switch {
			case to == nil:
				e.Delete, e.KV.Key = true, from.Key
			case from != nil && from.ModRevision == to.ModRevision && bytes.Equal(from.Value, to.Value):
				continue
			default:
				e.KV = *to
			}
			if !yield(e) {
				return
			}
		}
	}
}

// apply returns a new snapshot with the events of r applied.
func (s *Snapshot) apply(r Revision) *Snapshot {
	next := &Snapshot{revision: r.Revision, clusterUID: s.clusterUID, keys: s.keys}
	for _, e := range r.Events {
		var kv *KeyValue
		if !e.Delete {
			kv = new(e.KV)
			kv.Value = bytes.Clone(kv.Value) // copied, so that the snapshot does not keep the whole NATS message in memory
		}
		next.keys = next.keys.Set(e.KV.Key, kv)
	}
	return next
}
