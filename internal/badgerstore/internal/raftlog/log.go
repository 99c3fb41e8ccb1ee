// Package raftlog implements store.Log on top of package wal.
//
// Each Append or Truncate that changes the log writes exactly one WAL record, with one sync. A record has the new entries and a
// full copy of the log's metadata: its bounds, the hard state, the checkpoint and the number of the state's directory
// (record.go). So each change is atomic, the last record alone has the current metadata, and old files can be dropped without
// rewriting anything. Entries that Raft replaces are not erased; a later record supersedes them.
//
// Open rebuilds an index in memory, the view, by reading all records (logview.go). The view has the terms of all entries, the
// newest entries themselves, and the file positions of older entries. One goroutine writes, and publishes a new view after each
// record is durable. Readers copy the current view, so they never wait for a write to the disk. After a failed write, the log
// accepts no more writes. See docs/internals/decisions/0009-the-log-in-its-own-files.md.
package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/wal"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Options configure a Log, and connect it to the state.
type Options struct {
	SegmentBytes int64
	TailBytes    uint64 // the size of the cache of recent entries
	Space        *datadir.Space
	// Mark returns the sync counter of the state in use, which is recorded with a checkpoint.
	Mark func() uint64
	// Install switches to a state that was received as a snapshot. Before it switches, it must call commit, which records the
	// number of the state's directory and the state's sync counter (mark) in the log.
	Install func(state store.Incoming, commit func(number, mark uint64) error) error
}

// Log is the Raft log. Each change to it is one WAL record.
type Log struct {
	dir  string
	opts Options

	// write is held by Append and Truncate; it guards the fields up to mu.
	write  sync.Mutex
	wal    *wal.Log
	failed error  // the first error of a write; no write follows it
	record []byte // the last record's buffer, which the next record reuses

	// view is what readers see. It is replaced, never changed.
	mu     sync.RWMutex
	view   view
	closed bool
}

// Open opens the log in dir. If there is none, Open creates a log that starts after the snapshot bootstrap. If initialized is
// set, a missing log is an error instead.
func Open(dir string, opts Options, bootstrap *raftpb.SnapshotMetadata, initialized bool) (l *Log, err error) {
	if _, err := os.Stat(dir); err != nil && initialized {
		return nil, datadir.Missing(dir, "the Raft log", err)
	}
	l = &Log{dir: dir, opts: opts}
	walOpts := wal.Options{SegmentBytes: opts.SegmentBytes, NotSynced: mutant.Is(mutant.LogNotSynced),
		Grows: func() error { return opts.Space.Require(datadir.WorkBytes) }}
	l.wal, err = wal.Open(dir, walOpts, func(at wal.Position, record []byte) error {
		m, entries, err := decodeRecord(record)
		if err != nil {
			return err
		}
		l.view.apply(m, entries, at, len(record), opts.TailBytes)
		return nil
	})
	if err != nil {
		return nil, datadir.Unreadable(dir, err)
	}
	switch {
	case l.view.state != 0 && l.view.whole():
		return l, nil
	case l.view.state != 0:
		err = datadir.Corruptf(dir, "entries after %d are missing", l.view.base)
	case initialized:
		err = datadir.Corruptf(dir, "the Raft log is gone")
	default:
		snapshot := raftpb.EnsureSnapshotMetadata(proto.CloneOf(bootstrap))
		index := snapshot.GetIndex()
		err = l.put(&meta{
			base: index, baseTerm: snapshot.GetTerm(), last: index, checkpoint: index, state: 1,
			snapshot: snapshot,
		}, nil)
	}
	if err != nil {
		return nil, errors.Join(err, l.wal.Close())
	}
	return l, nil
}

// put writes a record durably, and then publishes the new view to readers.
func (l *Log) put(next *meta, entries []*raftpb.Entry) (err error) {
	if l.record, err = appendRecord(l.record[:0], next, entries); err != nil {
		return l.fail(err)
	}
	at, err := l.wal.Append(l.record)
	if err != nil {
		return l.fail(err)
	}
	size := len(l.record)
	if size > store.MaxEntryBytes {
		l.record = nil // do not keep an unusually large buffer
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	v := l.view
	v.apply(next, entries, at, size, l.opts.TailBytes)
	l.view = v
	return nil
}

// State returns the directory number of the state in use, and the sync counter (see Options.Mark) that the state must have
// reached.
func (l *Log) State() (number, mark uint64) {
	v := l.current()
	return v.state, v.mark
}

// ShareFailure makes the log fail with the given error, unless that error is nil or the log has failed already. It returns the
// error with which the log has failed, or nil.
func (l *Log) ShareFailure(other error) error {
	l.write.Lock()
	defer l.write.Unlock()
	l.failed = cmp.Or(l.failed, other)
	return l.failed
}

// fail records a write error. All later writes return it.
func (l *Log) fail(err error) error {
	l.failed = fmt.Errorf("badgerstore: the Raft log in %s accepts no more writes after an error: %w", l.dir, err)
	return l.failed
}

// writable returns an error if the log is closed or has failed. l.write must be held.
func (l *Log) writable() error {
	if l.closed {
		return store.ErrClosed
	}
	return l.failed
}

// current returns a copy of the current view.
func (l *Log) current() view {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.view
}

func (l *Log) Close() error {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil
	}
	l.closed = true
	return l.wal.Close()
}
