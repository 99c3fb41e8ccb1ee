package raftlog

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/store"
)

// maxEntryBytes is the largest entry, encoded.
const maxEntryBytes = store.EntryBytesCeiling

// Append implements store.Log. The whole batch is written as one record, so it is atomic.
func (l *Log) Append(b store.Batch) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	next := l.current().meta
	if err := check(&next, b); err != nil {
		return fmt.Errorf("badgerstore: %w", err)
	}
	if b.Install != nil {
		return l.install(next, b)
	}
	next.take(b, l.opts.Mark())
	return l.put(&next, b.Entries)
}

// check refuses a batch that is inconsistent with the log, which can only result from a bug in the caller.
func check(m *meta, b store.Batch) error {
	base, last := m.base, m.last
	if b.Install != nil {
		base = b.Install.Snapshot.GetIndex()
		last = base
	}
	if len(b.Entries) > 0 {
		first := b.Entries[0].GetIndex()
		if first <= base || first > last+1 {
			return fmt.Errorf("entry %d does not continue the log %d..%d", first, base+1, last)
		}
		for i, e := range b.Entries {
			if e.GetIndex() != first+uint64(i) {
				return fmt.Errorf("entry %d follows entry %d", e.GetIndex(), first+uint64(i)-1)
			}
			if size := proto.Size(e); size > maxEntryBytes {
				return fmt.Errorf("entry %d has %d bytes, more than the limit of %d", e.GetIndex(), size, maxEntryBytes)
			}
		}
		last = first + uint64(len(b.Entries)) - 1
	}
	if b.Hard.GetCommit() > last {
		return fmt.Errorf("commit index %d is past the last entry %d", b.Hard.GetCommit(), last)
	}
	if b.Checkpoint > last {
		return fmt.Errorf("checkpoint %d is past the last entry %d", b.Checkpoint, last)
	}
	return nil
}

// take updates m with the changes of a batch, except b.Install. mark is the state's current sync counter (see Options.Mark),
// which is recorded together with a checkpoint.
func (m *meta) take(b store.Batch, mark uint64) {
	if n := len(b.Entries); n > 0 {
		m.last = b.Entries[n-1].GetIndex()
	}
	if b.Checkpoint != 0 {
		m.checkpoint, m.mark = max(m.checkpoint, b.Checkpoint), mark
	}
	if b.Hard != nil {
		m.hard = proto.CloneOf(b.Hard)
	}
}

// install switches to a state that was received as a snapshot. A single record resets the log, names the new state's directory,
// and stores the snapshot's metadata and the rest of the batch, so the switch is atomic.
func (l *Log) install(next meta, b store.Batch) error {
	snapshot := raftpb.EnsureSnapshotMetadata(proto.CloneOf(b.Install.Snapshot))
	index := snapshot.GetIndex()
	next.base, next.baseTerm, next.last = index, snapshot.GetTerm(), index
	next.checkpoint, next.snapshot = index, snapshot
	if err := l.opts.Install(b.Install.State, func(number, mark uint64) error {
		next.state, next.mark = number, mark
		next.take(b, mark)
		return l.put(&next, b.Entries)
	}); err != nil {
		return err
	}
	return l.release()
}

// Truncate implements store.Log. The new start of the log is durable before any file is released, so a crash cannot leave a gap
// in the log.
func (l *Log) Truncate(index uint64) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	v := l.current()
	if index > v.checkpoint {
		return fmt.Errorf("badgerstore: truncation to %d is past the checkpoint %d", index, v.checkpoint)
	}
	if index <= v.base {
		return nil
	}
	term, err := v.term(index)
	if err != nil {
		return fmt.Errorf("badgerstore: truncation to %d: %w", index, err)
	}
	v.base, v.baseTerm = index, term
	if err := l.put(&v.meta, nil); err != nil {
		return err
	}
	return l.release()
}

// release lets the WAL delete or reuse the files whose entries are no longer needed.
func (l *Log) release() error {
	to := l.wal.End()
	if v := l.current(); len(v.places) > 0 {
		to = v.places[0].at
	}
	if err := l.wal.Release(to); err != nil {
		return l.fail(err)
	}
	return nil
}
