package raftlog

import (
	"slices"
	"sort"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore/wal"
)

// view is the log as readers see it: its bounds, the terms, the newest entries, and the file positions of the other entries.
// Copies of a view share their slices, and only the newest copy appends to them.
type view struct {
	meta
	terms     []termSpan // the terms of the entries base+1..last, in ascending order
	tail      []*raftpb.Entry
	tailBytes uint64
	places    []recordSpan // in ascending order; the first span starts at base+1 or earlier
	written   uint64       // bytes of all records so far
}

// termSpan says that the log entries from the index in the field first onwards have the given term.
type termSpan struct{ first, term uint64 }

// recordSpan says where to start reading the WAL for a range of entries. The records that begin at the WAL position in the field
// at contain the entries [first, end), in order.
type recordSpan struct {
	first, end uint64
	at         wal.Position
	written    uint64 // the value of view.written before the span's first record
}

// placeBytes is the approximate distance in the WAL between two elements of view.places.
const placeBytes = 64 << 10

// uncommittedTailFactor is how many times its usual size the tail may have while its oldest entry is not committed.
// Raft is about to apply such entries, and would otherwise read them back from the disk.
const uncommittedTailFactor = 8

// apply is what a record changes, when it is written as when it is read back.
func (v *view) apply(m *meta, entries []*raftpb.Entry, at wal.Position, size int, tailBytesMax uint64) {
	if m.state != v.state { // a snapshot was installed
		*v = view{written: v.written}
	}
	if len(entries) > 0 {
		first := entries[0].GetIndex()
		replaces := first <= v.last
		if replaces {
			v.cut(first)
		}
		if n := len(v.places); n == 0 || replaces || v.written-v.places[n-1].written >= placeBytes {
			v.places = append(v.places, recordSpan{first: first, end: ^uint64(0), at: at, written: v.written})
		}
	}
	v.written += uint64(size)
	v.meta = *m
	for _, e := range entries {
		v.add(e, tailBytesMax)
	}
	v.truncate()
}

func (v *view) add(e *raftpb.Entry, tailBytesMax uint64) {
	if n := len(v.terms); n == 0 || v.terms[n-1].term != e.GetTerm() {
		v.terms = append(v.terms, termSpan{e.GetIndex(), e.GetTerm()})
	}
	v.tail = append(v.tail, e)
	v.tailBytes += tailSize(e)
	for v.tailBytes > tailBytesMax && len(v.tail) > 1 {
		uncommitted := v.tail[0].GetIndex() > v.hard.GetCommit()
		if uncommitted && v.tailBytes <= uncommittedTailFactor*tailBytesMax {
			break
		}
		v.tailBytes -= tailSize(v.tail[0])
		v.tail = v.tail[1:]
	}
}

// tailSize is about what a cached entry takes in memory.
func tailSize(e *raftpb.Entry) uint64 { return uint64(len(e.GetData())) + 96 }

// cut forgets the entries whose index is at least first. Older copies of the view may still use those entries, so the slices are
// clipped or copied to keep later appends from overwriting them.
func (v *view) cut(first uint64) {
	for n := len(v.tail) - 1; n >= 0 && v.tail[n].GetIndex() >= first; n-- {
		v.tailBytes -= tailSize(v.tail[n])
		v.tail = v.tail[:n]
	}
	v.tail = slices.Clip(v.tail)
	for len(v.terms) > 0 && v.terms[len(v.terms)-1].first >= first {
		v.terms = v.terms[:len(v.terms)-1]
	}
	v.terms = slices.Clip(v.terms)
	var places []recordSpan
	for _, p := range v.places {
		if p.first < first {
			p.end = min(p.end, first)
			places = append(places, p)
		}
	}
	v.places = places
}

// truncate forgets the entries up to base.
func (v *view) truncate() {
	for len(v.tail) > 0 && v.tail[0].GetIndex() <= v.base {
		v.tailBytes -= tailSize(v.tail[0])
		v.tail = v.tail[1:]
	}
	if v.base == v.last {
		v.terms, v.places = nil, nil
	}
	for len(v.terms) > 1 && v.terms[1].first <= v.base+1 {
		v.terms = v.terms[1:]
	}
	for len(v.places) > 1 && v.places[1].first <= v.base+1 {
		v.places = v.places[1:]
	}
}

// whole reports whether the records that were read contain all entries from base+1 on.
func (v *view) whole() bool {
	return v.base == v.last || (len(v.places) > 0 && v.places[0].first <= v.base+1)
}

// bytes returns the approximate size of the log's entries, including replaced entries that are still in the files.
func (v *view) bytes() uint64 {
	if len(v.places) == 0 {
		return 0
	}
	return v.written - v.places[0].written
}

// place returns the span from which to read the entry at index i. The log must contain that entry.
func (v *view) place(i uint64) recordSpan {
	return v.places[sort.Search(len(v.places), func(k int) bool { return v.places[k].first > i })-1]
}

// tailFirst returns the index of the first entry that is cached in memory.
func (v *view) tailFirst() uint64 { return v.last + 1 - uint64(len(v.tail)) }

func (v *view) term(i uint64) (uint64, error) {
	switch {
	case i < v.base:
		return 0, raft.ErrCompacted
	case i == v.base:
		return v.baseTerm, nil
	case i > v.last:
		return 0, raft.ErrUnavailable
	}
	n := sort.Search(len(v.terms), func(k int) bool { return v.terms[k].first > i })
	return v.terms[n-1].term, nil
}
