package pending

import (
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Batch holds the changes that the commands of one batch have made, until the store takes them in one
// write. Each command calls Begin, makes its changes, and then either keeps them or calls Rollback.
type Batch struct {
	// Src reads the state before the batch together with the batch's own writes. Its TS is that of the
	// current command, and every write has that TS.
	Src Source

	// Output and Rows have the writes of the committed commands and of the current command. Rollback removes those of the current
	// command.
	Output
	Rows Rows // the rows of leases, which become mutations when their command commits

	// Changes are the current command's changes, in the order of their sub-revisions. There is at most one for each key, unless
	// the command both puts and deletes a key. A large delete has only one part of its changes here at a time.
	Changes  []*Version
	FirstSub int                 // the sub-revision of Changes[0]; it is 0 except in the later parts of a large delete
	RevMeta  stored.RevisionMeta // the metadata of the current command's revision; zero before cluster version 3

	mark int                // the number of mutations before the current command
	open stored.OpenChanges // the revisions of the current entry that have no change record yet

	// These slabs are never reused, so that events and results can refer to their memory.
	Versions    Slab[Version]
	Records     Slab[stored.Record]
	deletedMeta *stored.Record // a record with only metadata, shared by all deletions with that metadata
}

// NewBatch returns an empty batch, sized for the given number of commands. r reads the state before the batch, and cache has
// recent writes of that state. cache may be nil.
func NewBatch(r stored.Reader, cache *Hot, commands int) Batch {
	r.Sums = new(stored.SegmentSums)
	return Batch{
		Src:         Source{Reader: r, Overlay: newOverlay(), hot: cache},
		Muts:        make([]store.Mutation, 0, commands+4),
		Rows:        Rows{View: r.View},
		Versions:    NewSlab[Version](commands),
		Records:     NewSlab[stored.Record](commands),
		deletedMeta: NoRecord,
	}
}

// Begin starts a command.
func (b *Batch) Begin(ts store.TS) {
	b.Src.TS, b.mark = ts, len(b.Muts)
	b.Changes, b.FirstSub = b.Changes[:0], 0
}

// Rollback undoes what the current command has written.
func (b *Batch) Rollback() {
	b.Src.Overlay.rollback(b.Src.TS)
	b.Rows.rollback()
	b.Muts, b.Changes = b.Muts[:b.mark], b.Changes[:0]
}

// Output is what a batch gives to the store.
type Output struct {
	Muts  []store.Mutation // at most one per state key and TS
	Arena Arena            // never reused, so that mutations, events and results can refer to its memory
	// Keys has the keys that a scan deletes. They outlive their rows, and in Arena they would keep the blocks with those rows in memory.
	Keys Arena
}

// Delete adds the deletion of a key, whose record was prev, to the current command.
func (b *Batch) Delete(key []byte, prev *stored.Record, expired bool) *Version {
	v := b.Versions.One()
	*v = b.Deletion(key, prev, expired)
	b.Write(v, prev.Chunks())
	return v
}

// Deletion returns the version that deletes a key, without adding it to the batch.
func (b *Batch) Deletion(key []byte, prev *stored.Record, expired bool) Version {
	return Version{Key: key, TS: b.Src.TS, Deleted: true, Expired: expired, Ended: prev.Create, Adds: -1, Rec: b.deletedRecord(), Replaced: prev.Size}
}

// Write adds a change to the current command. oldChunks is the number of chunks of the value that v replaces.
func (b *Batch) Write(v *Version, oldChunks int) {
	b.WriteRecord(v, oldChunks)
	b.Src.Overlay.Put(v)
	b.Changes = append(b.Changes, v)
}

// WriteRecord adds the rows of a key's new version, and deletes the chunks of the old value that the new value does not
// overwrite. Unlike Write, it changes neither the overlay nor Changes.
func (b *Batch) WriteRecord(v *Version, oldChunks int) {
	key := stored.AppendUserKey(b.Arena.Alloc(1+len(v.Key)), v.Key)
	mut := store.Mutation{Key: key, TS: v.TS, Delete: v.Deleted}
	if !v.Deleted {
		mut.Value = stored.AppendRecord(b.Arena.Alloc(v.Rec.EncodedBytes()), v.Key, v.Rec)
	}
	b.Muts = append(b.Muts, mut)
	chunks := v.Rec.Chunks()
	for n := range max(chunks, oldChunks) {
		key := stored.AppendChunkKey(nil, v.Key, n)
		mut := store.Mutation{Key: key, TS: v.TS, Delete: n >= chunks}
		if !mut.Delete {
			data := v.Rec.Value[n*stored.ChunkBytes : min((n+1)*stored.ChunkBytes, len(v.Rec.Value))]
			mut.Value = stored.AppendChunk(b.Arena.Alloc(stored.ChunkHeaderBytes+len(data)), key, v.Rec.Mod, data)
		}
		b.Muts = append(b.Muts, mut)
	}
}

// deletedRecord is the record of the current command's deletions: it has only metadata.
func (b *Batch) deletedRecord() *stored.Record {
	if b.deletedMeta.RevMeta != b.RevMeta {
		b.deletedMeta = b.Records.One()
		b.deletedMeta.RevMeta = b.RevMeta
	}
	return b.deletedMeta
}
