package raftlog

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/wal"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

var ok = must.OK

func entry(index, term uint64, data []byte) *raftpb.Entry {
	return &raftpb.Entry{Index: &index, Term: &term, Data: data}
}

// TestErrorsAreFinal: after a write failed nothing is acknowledged any more.
func TestErrorsAreFinal(t *testing.T) {
	dir := t.TempDir()
	l, err := Open(dir, Options{SegmentBytes: 1 << 20, Space: &datadir.Space{Dir: dir, Free: datadir.FreeBytes}, Mark: func() uint64 { return 0 }}, storetest.Bootstrap(), false)
	ok(t, err)
	defer l.Close()
	ok(t, l.Append(store.Batch{Checkpoint: 1}))
	broken, err := wal.Open(t.TempDir(), wal.Options{}, nil)
	ok(t, err)
	ok(t, broken.Close())
	good := l.wal
	l.wal = broken
	if err := l.Append(store.Batch{Checkpoint: 1}); err == nil {
		t.Fatal("a failed write was acknowledged")
	}
	l.wal = good
	if err := l.Append(store.Batch{Checkpoint: 1}); err == nil {
		t.Fatal("an append after a failed write was acknowledged")
	}
	if err := l.Truncate(1); err == nil {
		t.Fatal("a truncation after a failed write was accepted")
	}
}

// FuzzDecodeRecord: no record crashes the reader, and what is accepted is encoded
// and read again as the same.
func FuzzDecodeRecord(f *testing.F) {
	hard := &raftpb.HardState{Term: new(uint64(2)), Vote: new(uint64(1)), Commit: new(uint64(7))}
	m := &meta{base: 1, last: 8, state: 1, hard: hard, snapshot: storetest.Bootstrap()}
	raw, err := appendRecord(nil, m, []*raftpb.Entry{entry(7, 2, []byte("data")), entry(8, 2, nil)})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(raw)
	f.Add(raw[:len(raw)-1])
	f.Fuzz(func(t *testing.T, raw []byte) {
		m, entries, err := decodeRecord(raw)
		if err != nil {
			return
		}
		again, err := appendRecord(nil, m, entries)
		must.OK(t, err)
		m2, entries2, err := decodeRecord(again)
		if err != nil || m2.last != m.last || m2.hard.GetCommit() != m.hard.GetCommit() || len(entries2) != len(entries) {
			t.Fatalf("%+v with %d entries is read back as %+v with %d, %v", m, len(entries), m2, len(entries2), err)
		}
	})
}
