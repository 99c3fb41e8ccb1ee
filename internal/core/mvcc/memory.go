package mvcc

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
)

// The size of a log entry does not bound the memory that it takes to apply it. A small transaction can read megabytes, a put with
// ignore_value or a delete can copy a large value, and the end of a lease deletes any number of keys. So a batch measures its rows
// and its results. If either exceeds its limit, the batch ends after the current entry. Until then, it gives the rows to the store
// early, and the large results to its caller. None of this changes what is applied or remembered.

// Release takes the result of command n of entry i before that entry is published. The entry is committed, so the result is final.
type Release func(i, n int, res Result)

// Released reports whether the result has been passed to a Release, and so lacks its response.
func (r *Result) Released() bool { return r.Omitted && r.Response == nil }

// batchSize measures what a batch has produced.
type batchSize struct {
	// Invariant: unwritten is the total size of the keys and values of batch.Muts[:measured].
	measured, unwritten int
	written             int // the size of the rows that the store already has
	results             int // the size of what the commands have read for their results
	liveKeys            int // the size of the keys that the batch has created or deleted
}

// unwrittenBytes returns the size of b.Muts. The current command must be unable to fail.
func (b *batch) unwrittenBytes() int {
	for _, m := range b.Muts[b.size.measured:] {
		b.size.unwritten += len(m.Key) + len(m.Value)
	}
	b.size.measured = len(b.Muts)
	return b.size.unwritten
}

// full reports whether the next entry must begin another batch.
func (b *batch) full() bool {
	if b.purges.Effective != b.m.purges.Effective { // see purges.go
		return true
	}
	limit := &b.m.limits
	return b.size.written+b.unwrittenBytes() > limit.batchRowBytes || b.size.results > limit.batchResultBytes || b.Src.Overlay.Costly(batchChangesMax)
}

// boundRows writes the batch's rows to the store if they are too large to keep. The current command must be unable to fail.
func (b *batch) boundRows() error {
	if b.unwrittenBytes() <= b.m.limits.batchRowBytes {
		return nil
	}
	return b.writeRows()
}

// writeRows writes b.Muts to the store before the batch has ended. That does not break atomicity: see deferred.go. The store copies
// what it gets, so it gets the rows in pieces.
func (b *batch) writeRows() error {
	b.size.written += b.unwrittenBytes()
	for rest := b.Muts; len(rest) > 0; {
		n := 0
		for size := 0; n < len(rest) && size <= spillBytes; n++ {
			size += len(rest[n].Key) + len(rest[n].Value)
		}
		if err := b.m.st.Write(rest[:n]); err != nil {
			return err
		}
		clear(rest[:n]) // lets the garbage collector free the mutations' keys and values
		rest = rest[n:]
	}
	b.Muts, b.size.measured, b.size.unwritten = b.Muts[:0], 0, 0
	return nil
}

// keepChanges adds b.Changes, which are all changes of the next revision, to the change records. Those contain the keys, so they
// are written to the store as they grow.
func (b *batch) keepChanges() error {
	all := b.Changes
	defer func() { b.Changes, b.FirstSub = all, 0 }()
	for b.Changes = range slices.Chunk(all, stored.BlockChanges) {
		b.KeepChanges(b.meta.Revision+1, len(all), b.m.limits.changeBytes)
		b.FirstSub += len(b.Changes)
		if err := b.boundRows(); err != nil {
			return err
		}
	}
	return nil
}

// logLive copies the keys that changes create or delete for the cache of live keys, unless they are too large.
func (b *batch) logLive(changes []*pending.Version) {
	for _, v := range changes {
		if v.Adds != 0 {
			b.size.liveKeys += len(v.Key)
		}
	}
	if b.liveOverflow() {
		b.liveChanges = nil
	} else {
		b.liveChanges = pending.AppendLiveChanges(b.liveChanges, changes)
	}
}

// liveOverflow reports whether b.liveChanges is incomplete, so that the cache of live keys must be emptied.
func (b *batch) liveOverflow() bool { return b.size.liveKeys > b.m.limits.batchRowBytes }

// countResult adds the result of the command that has just been applied to the batch's size, and reports whether it is too large
// to keep until the batch is published. That is never so for a small result: its receiver, such as a contender for a lock, may
// need the published state.
func (b *batch) countResult(res *Result) (tooLarge bool) {
	if res.Duplicate {
		b.size.results += proto.Size(res.Response)
		return false
	}
	if res.Err != nil || res.Omitted {
		return false
	}
	read := b.m.limits.answerBytes - b.answer.Left
	b.size.results += read
	return read > smallResultBytes && b.size.results > b.m.limits.batchResultBytes
}
