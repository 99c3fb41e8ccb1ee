package mvcc

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mutant"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// currentRevision counts the command's own revision once it has one.
func (b *batch) currentRevision() int64 {
	if b.changed() > 0 {
		return b.meta.revision + 1
	}
	return b.meta.revision
}

func (b *batch) put(r *kvpb.PutRequest) (*kvpb.PutResponse, error) {
	return b.putOwned(r, nil, false)
}

// putOwned puts a key, if its mod revision is as wanted. If it creates the key, owned says whether it
// does so through a bucket.
func (b *batch) putOwned(r *kvpb.PutRequest, ifRevision *int64, owned bool) (*kvpb.PutResponse, error) {
	prev, exists, err := b.src.headOr(r.Key, r.PrevKv || r.IgnoreValue)
	if err != nil {
		return nil, err
	}
	if ifRevision != nil && prev.mod != *ifRevision {
		return nil, errCompareFailed(r.Key, prev.mod, *ifRevision)
	}
	if (r.IgnoreValue || r.IgnoreLease) && !exists {
		if r.Lease != 0 { // of both mistakes a missing lease is told, as etcd does
			if _, found, err := b.rows.lease(r.Lease); err != nil {
				return nil, err
			} else if !found {
				return nil, errLeaseNotFound(r.Lease)
			}
		}
		return nil, api.Errorf(api.KindNotFound, "key %q does not exist: it has no value or lease to keep", r.Key)
	}
	rec := record{
		mod: b.meta.revision + 1, create: prev.create, version: prev.version + 1,
		lease: r.Lease, ttl: r.TtlMillis, sub: uint32(b.changed()), value: r.Value,
	}
	var adds int8
	if !exists {
		rec.create, adds = rec.mod, 1
	}
	if r.IgnoreLease {
		rec.lease, rec.ttl = prev.lease, prev.ttl
	}
	if r.IgnoreValue {
		if rec.value, err = b.src.value(r.Key, &prev); err != nil {
			return nil, err
		}
	}
	rec.size = uint32(len(rec.value))
	rec.headSum = rec.size > recordHeadBytes && rec.chunks() == 0 && b.roster.GetVersion() >= roster.Version6
	one := b.puts.one()
	resp := &one.resp
	if r.PrevKv && exists {
		if b.answer.take(len(r.Key) + int(prev.size) + prev.revMeta.textBytes() + kvOverheadBytes); !b.answer.over {
			if resp.PrevKv, err = b.src.keyValue(r.Key, &prev, true); err != nil {
				return nil, err
			}
		}
	}
	if err := b.attach(r.Key, prev.lease, rec.lease); err != nil {
		return nil, err
	}
	b.keepTTL(r.Key, &prev, &rec)
	v := b.versions.one()
	v.key, v.ts, v.rec, v.adds = r.Key, b.src.ts, b.records.one(), adds
	*v.rec, v.replaced = rec, prev.size
	if r.BucketOwned {
		// Without a bucket, the key stays an ordinary one: a bucket that is created later adopts it.
		owned = b.m.features.buckets.Set().Find(string(api.BucketOf(r.Key))) != nil
	}
	v.rec.revMeta, v.rec.owned = b.revMeta, prev.owned || owned && !exists
	b.write(v, prev.chunks())
	resp.Revision, resp.Kv = b.currentRevision(), &one.kv
	rec.show(&one.kv, r.Key, nil) // without the metadata and the owner, which remembered results would have to keep
	return resp, nil
}

func errCompareFailed(key []byte, is, want int64) *api.Error {
	e := api.Errorf(api.KindCompareFailed, "key %q has mod revision %d, not %d", key, is, want)
	e.ModRevision = is
	return e
}

// holds checks the mod revision that a command asks a key to have, if it does.
func (s *source) holds(key []byte, ifRevision *int64) error {
	if ifRevision == nil {
		return nil
	}
	prev, _, err := s.head(key)
	if err == nil && prev.mod != *ifRevision {
		return errCompareFailed(key, prev.mod, *ifRevision)
	}
	return err
}

// remove deletes a key that exists.
func (b *batch) remove(key []byte, prev *record, expired bool) error {
	if err := b.attach(key, prev.lease, 0); err != nil {
		return err
	}
	b.keepTTL(key, prev, &record{})
	b.delete(key, prev, expired)
	return nil
}

func (b *batch) delete(key []byte, prev *record, expired bool) *version {
	v := b.versions.one()
	*v = b.deletion(key, prev, expired)
	b.write(v, prev.chunks())
	return v
}

func (b *batch) deletion(key []byte, prev *record, expired bool) version {
	return version{key: key, ts: b.src.ts, deleted: true, expired: expired, ended: prev.create, adds: -1, rec: b.deletedRecord(), replaced: prev.size}
}

// write adds a change to the command: v takes the place of a record whose value
// had so many chunks.
func (b *batch) write(v *version, oldChunks int) {
	b.writeRecord(v, oldChunks)
	b.src.over.put(v)
	b.changes = append(b.changes, v)
}

func (b *batch) writeRecord(v *version, oldChunks int) {
	key := appendUserKey(b.arena.alloc(1+len(v.key)), v.key)
	mut := store.Mutation{Key: key, TS: v.ts, Delete: v.deleted}
	if !v.deleted {
		mut.Value = appendRecord(b.arena.alloc(v.rec.encodedBytes()), v.key, v.rec)
	}
	b.muts = append(b.muts, mut)
	chunks := v.rec.chunks()
	for n := range max(chunks, oldChunks) {
		key := appendChunkKey(nil, v.key, n)
		mut := store.Mutation{Key: key, TS: v.ts, Delete: n >= chunks}
		if !mut.Delete {
			data := v.rec.value[n*chunkBytes : min((n+1)*chunkBytes, len(v.rec.value))]
			mut.Value = appendChunk(b.arena.alloc(chunkHeaderBytes+len(data)), key, v.rec.mod, data)
		}
		b.muts = append(b.muts, mut)
	}
}

// getRange reads as of the transaction's own writes, or as of a revision from
// before the transaction.
func (b *batch) getRange(r *kvpb.RangeRequest) (*kvpb.RangeResponse, error) {
	src := &b.src
	if r.Revision != 0 {
		ts, err := b.at(r.Revision)
		if err != nil {
			return nil, err
		}
		src = &source{view: b.src.view, over: b.src.over, ts: ts, segments: b.src.segments, sums: b.src.sums, live: b.src.live, viewTS: b.src.viewTS}
		if before := store.EndOf(b.m.meta.index); ts < before {
			view, err := b.m.st.Read(ts)
			if err != nil {
				return nil, err
			}
			defer view.Close()
			src = b.m.Published().earlier(view, ts)
			src.counts, src.revision = b.m.counts, r.Revision
			if src.segments == b.src.segments {
				src.sums = b.src.sums
			}
		}
	}
	resp, err := b.answer.page(src, r)
	if err != nil {
		return nil, err
	}
	resp.Revision = b.currentRevision()
	return resp, nil
}

// at is the TS as of which a revision is read.
func (b *batch) at(revision int64) (store.TS, error) {
	compacted := b.meta.compacted
	if mutant.Is(mutant.ReadCompactedInTxn) {
		compacted = 0
	}
	if err := readable(revision, b.meta.revision, compacted); err != nil {
		return 0, err
	}
	if revision >= b.firstRev {
		return b.revisions[revision-b.firstRev], nil
	}
	return revisionTS(b.src.view, revision)
}

func (b *batch) compact(r *kvpb.CompactRequest) (*kvpb.CompactResponse, error) {
	if r.Revision <= b.meta.compacted {
		return nil, errCompacted(r.Revision, b.meta.compacted)
	}
	ts, err := b.at(r.Revision)
	if err != nil {
		return nil, err
	}
	b.meta.compacted, b.meta.compactedTS = r.Revision, ts
	b.m.digest.compacted(r.Revision)
	return &kvpb.CompactResponse{Revision: b.meta.revision, Compacted: r.Revision}, b.m.features.quotas.Compact(ts.Index())
}
