package mvcc

import (
	"cmp"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// CurrentRevision counts the command's own revision once it has one.
func (b *batch) CurrentRevision() int64 {
	if b.changed() > 0 {
		return b.meta.Revision + 1
	}
	return b.meta.Revision
}

func (b *batch) Put(r *kvpb.PutRequest) (*kvpb.PutResponse, error) {
	return b.putOwned(r, nil, ownership{})
}

// ownership is what a put through a bucket, or an addition in one, adds to a record.
type ownership struct {
	owned     bool  // if the put creates the key
	ttlMillis int64 // see stored.Record.OwnTTL
}

// putOwned puts a key, if its mod revision is as wanted.
func (b *batch) putOwned(r *kvpb.PutRequest, ifRevision *int64, o ownership) (*kvpb.PutResponse, error) {
	keepsOwnTTL := keepsExpiry(r) && capability.OwnTTLInPuts.In(b.roster) // Head may leave OwnTTL out
	prev, exists, err := b.Src.HeadOr(r.Key, r.PrevKv || r.IgnoreValue || r.Add != nil || keepsOwnTTL)
	if err != nil {
		return nil, err
	}
	if ifRevision != nil && prev.Mod != *ifRevision {
		return nil, errCompareFailed(r.Key, prev.Mod, *ifRevision)
	}
	if (r.IgnoreValue || r.IgnoreLease) && !exists {
		if r.Lease != 0 { // of both mistakes a missing lease is told, as etcd does
			if _, found, err := b.Rows.Lease(r.Lease); err != nil {
				return nil, err
			} else if !found {
				return nil, errLeaseNotFound(r.Lease)
			}
		}
		return nil, api.Errorf(api.KindNotFound, "key %q does not exist: it has no value or lease to keep", r.Key)
	}
	rec := stored.Record{
		Mod: b.meta.Revision + 1, Create: prev.Create, Version: prev.Version + 1,
		Lease: r.Lease, TTL: r.TtlMillis, Sub: uint32(b.changed()), Value: r.Value,
	}
	var adds int8
	if !exists {
		rec.Create, adds = rec.Mod, 1
	}
	if keepsExpiry(r) {
		rec.Lease, rec.TTL = prev.Lease, prev.TTL
	}
	if keepsOwnTTL {
		o.ttlMillis = prev.OwnTTL
	}
	keepsTimer := false
	if r.Add != nil && capability.AdditionsKeepDeadlines.In(b.roster) {
		switch keepsTimer = keepsDeadline(r, &prev); {
		case keepsTimer:
			rec.Lease, rec.TTL, o.ttlMillis = prev.Lease, prev.TTL, prev.OwnTTL
		case !exists || r.TtlMillis != 0:
			rec.TTL, o = b.counterTTL(r)
		}
	}
	var sum []byte
	if r.Add != nil {
		sum, err = sumOf(r, &prev, exists)
		rec.Value = sum
	} else if r.IgnoreValue {
		rec.Value, err = b.Src.Value(r.Key, &prev)
	}
	if err != nil {
		return nil, err
	}
	rec.Size = uint32(len(rec.Value))
	rec.HeadSum = rec.Size > stored.RecordHeadBytes && rec.Chunks() == 0 && b.roster.GetVersion() >= roster.Version6
	one := b.puts.One()
	resp := &one.resp
	if r.PrevKv && exists {
		resp = new(kvpb.PutResponse) // the slab would keep the previous value in memory after the result has been released
		if b.answer.Take(len(r.Key) + int(prev.Size) + prev.RevMeta.TextBytes() + feature.KeyOverheadBytes); !b.answer.Over {
			if resp.PrevKv, err = b.Src.KeyValue(r.Key, &prev, true); err != nil {
				return nil, err
			}
		}
	}
	if err := b.attach(r.Key, prev.Lease, rec.Lease); err != nil {
		return nil, err
	}
	if !keepsTimer {
		b.keepTTL(r.Key, &prev, &rec)
	}
	v := b.Versions.One()
	v.Key, v.TS, v.Rec, v.Adds = r.Key, b.Src.TS, b.Records.One(), adds
	*v.Rec, v.Replaced = rec, prev.Size
	if r.BucketOwned {
		o.owned = b.m.features.ownerOf(r.Key) != nil
	}
	v.Rec.RevMeta, v.Rec.OwnTTL, v.Rec.Owned = b.RevMeta, cmp.Or(r.OwnTtlMillis, o.ttlMillis), prev.Owned || (o.owned && !exists)
	b.Write(v, prev.Chunks())
	resp.Revision, resp.Kv = b.CurrentRevision(), &one.kv
	rec.Show(&one.kv, r.Key, sum) // without the metadata and the owner, which remembered results would have to keep
	return resp, nil
}

// keepsExpiry reports whether a put leaves its key with the lease or time to live that it has.
func keepsExpiry(r *kvpb.PutRequest) bool {
	return r.IgnoreLease || (r.Add != nil && r.Lease == 0 && r.TtlMillis == 0 && r.OwnTtlMillis == 0)
}

func errCompareFailed(key []byte, is, want int64) *api.Error {
	e := api.Errorf(api.KindCompareFailed, "key %q has mod revision %d, not %d", key, is, want)
	e.ModRevision = is
	return e
}

// checkModRevision checks the mod revision that a command asks a key to have, if it does.
func checkModRevision(s *pending.Source, key []byte, ifRevision *int64) error {
	if ifRevision == nil {
		return nil
	}
	prev, _, err := s.Head(key)
	if err == nil && prev.Mod != *ifRevision {
		return errCompareFailed(key, prev.Mod, *ifRevision)
	}
	return err
}

// remove deletes a key that exists.
func (b *batch) remove(key []byte, prev *stored.Record, expired bool) error {
	if err := b.attach(key, prev.Lease, 0); err != nil {
		return err
	}
	b.keepTTL(key, prev, &stored.Record{})
	b.Delete(key, prev, expired)
	return nil
}

// Range reads as of the transaction's own writes, or as of a revision from
// before the transaction.
func (b *batch) Range(r *kvpb.RangeRequest) (*kvpb.RangeResponse, error) {
	src := &b.Src
	if r.Revision != 0 {
		ts, err := b.at(r.Revision)
		if err != nil {
			return nil, err
		}
		src = &pending.Source{
			Reader:  stored.Reader{View: b.Src.View, TS: ts, Segments: b.Src.Segments, Sums: b.Src.Sums, Live: b.Src.Live, ViewTS: b.Src.ViewTS},
			Overlay: b.Src.Overlay,
		}
		if before := store.EndOf(b.m.meta.Index); ts < before {
			view, err := b.m.st.Read(ts)
			if err != nil {
				return nil, err
			}
			defer view.Close()
			src = b.m.Published().earlier(view, ts)
			src.Counts, src.Revision = b.m.counts, r.Revision
			if src.Segments == b.Src.Segments {
				src.Sums = b.Src.Sums
			}
		}
	}
	resp, err := b.answer.Page(src, r)
	if err == nil {
		err = b.checkValues(r.Revision, resp.Kvs)
	}
	if err != nil {
		return nil, err
	}
	resp.Revision = b.CurrentRevision()
	return resp, nil
}

// at is the TS as of which a revision is read.
func (b *batch) at(revision int64) (store.TS, error) {
	compacted := b.meta.Compacted
	if mutant.Is(mutant.ReadCompactedInTxn) {
		compacted = 0
	}
	if err := stored.Readable(revision, b.meta.Revision, compacted); err != nil {
		return 0, err
	}
	if revision >= b.firstRev {
		return b.revisions[revision-b.firstRev], nil
	}
	return stored.RevisionTS(b.Src.View, revision)
}

func (b *batch) compact(r *kvpb.CompactRequest) (*kvpb.CompactResponse, error) {
	if r.Revision <= b.meta.Compacted {
		return nil, stored.ErrCompacted(r.Revision, b.meta.Compacted)
	}
	ts, err := b.at(r.Revision)
	if err != nil {
		return nil, err
	}
	b.meta.Compacted, b.meta.CompactedTS = r.Revision, ts
	b.m.digest.Compacted(r.Revision)
	return &kvpb.CompactResponse{Revision: b.meta.Revision, Compacted: r.Revision}, b.m.features.compacted(ts.Index())
}
