package raftlog

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/wal"
	"github.com/kvorum/kvorum/internal/core/store"
)

// InitialState implements raft.Storage.
func (l *Log) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	v := l.current()
	return proto.CloneOf(v.hard), proto.CloneOf(v.snapshot.GetConfState()), nil
}

// Entries implements raft.Storage. Recent entries, which are all that up-to-date followers need, are served from memory.
func (l *Log) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	v := l.current()
	if lo <= v.base {
		return nil, raft.ErrCompacted
	}
	if lo > hi || hi > v.last+1 {
		return nil, raft.ErrUnavailable
	}
	first := v.tailFirst()
	if lo >= first {
		return limit(v.tail[lo-first:hi-first], maxSize), nil
	}
	var out []*raftpb.Entry
	var size uint64
	err := l.read(lo, min(hi, first), func(e *raftpb.Entry) error {
		out = append(out, e)
		if size += uint64(proto.Size(e)); size > maxSize {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, err
	}
	if hi > first && size <= maxSize {
		out = append(out, v.tail[:hi-first]...)
	}
	return limit(out, maxSize), nil
}

// limit returns the longest prefix of entries that has at most maxSize bytes, but at least one entry.
func limit(entries []*raftpb.Entry, maxSize uint64) []*raftpb.Entry {
	var size uint64
	for i, e := range entries {
		size += uint64(proto.Size(e))
		if size > maxSize && i > 0 {
			return slices.Clip(entries[:i])
		}
	}
	return slices.Clip(entries)
}

// Term implements raft.Storage, always from memory.
func (l *Log) Term(i uint64) (uint64, error) {
	v := l.current()
	return v.term(i)
}

// FirstIndex implements raft.Storage.
func (l *Log) FirstIndex() (uint64, error) { return l.current().base + 1, nil }

// LastIndex implements raft.Storage.
func (l *Log) LastIndex() (uint64, error) { return l.current().last, nil }

// Snapshot implements raft.Storage. It returns the metadata of the snapshot after which the log was started.
func (l *Log) Snapshot() (*raftpb.Snapshot, error) {
	return &raftpb.Snapshot{Metadata: proto.CloneOf(l.current().snapshot)}, nil
}

// Checkpoint implements store.Log.
func (l *Log) Checkpoint() uint64 { return l.current().checkpoint }

// Bytes implements store.Log.
func (l *Log) Bytes() uint64 {
	v := l.current()
	return v.bytes()
}

var errEnough = errors.New("enough was read")

// read reads the entries [lo, hi) from the disk and calls fn for each, until fn fails. It returns the errors of raft.Storage if
// the entries were truncated or replaced meanwhile, and store.ErrCorrupt if an entry is missing.
func (l *Log) read(lo, hi uint64, fn func(e *raftpb.Entry) error) error {
	for lo < hi {
		v := l.current()
		if lo <= v.base {
			return raft.ErrCompacted
		}
		if hi > v.last+1 {
			return raft.ErrUnavailable
		}
		place := v.place(lo)
		end := min(hi, place.end)
		var failed error // the error that fn returned
		err := wal.Read(l.dir, place.at, func(record []byte) (more bool, err error) {
			_, entries, err := decodeRecord(record)
			for _, e := range entries {
				if lo == end {
					break
				}
				if e.GetIndex() > lo {
					return false, errRecord
				}
				if e.GetIndex() < lo {
					continue
				}
				if failed = fn(e); failed != nil {
					return false, nil
				}
				lo++
			}
			return lo < end, err
		})
		if failed != nil {
			return failed
		}
		if now := l.current(); err != nil && lo > now.base && hi <= now.last+1 {
			if l.isClosed() {
				return store.ErrClosed
			}
			return datadir.Unreadable(l.dir, err)
		}
	}
	return nil
}

// Scrub reads all entries of the log from its files, which verifies their checksums. It does not bypass the page cache.
func (l *Log) Scrub(pace func(bytes int) error) error {
	v := l.current()
	err := l.read(v.base+1, v.last+1, func(e *raftpb.Entry) error {
		if pace == nil {
			return nil
		}
		return pace(proto.Size(e))
	})
	if errors.Is(err, raft.ErrCompacted) || errors.Is(err, raft.ErrUnavailable) {
		return nil // the entries were truncated or replaced meanwhile
	}
	return err
}

func (l *Log) isClosed() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.closed
}
