package raftlog

import (
	"encoding/binary"
	"errors"
	"math"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// meta is the log's state apart from its entries. Every record has a full copy, so that a batch is atomic and old records can be
// deleted.
type meta struct {
	base       uint64 // index of the entry before the first one
	baseTerm   uint64
	last       uint64 // index of the last entry; base if there is none
	checkpoint uint64
	state      uint64            // number of the state's directory
	mark       uint64            // the lowest sync counter that the state may have: see markKey in package lsm
	hard       *raftpb.HardState // nil until a hard state is written
	snapshot   *raftpb.SnapshotMetadata
}

// A record of the log, numbers big-endian:
//
//	base baseTerm last checkpoint state mark    8 each
//	has hard state(1) term vote commit          8 each
//	length(4) snapshot metadata, protobuf
//	length(4) entry, protobuf                   for every entry, consecutive
const metaFixed = 6*8 + 1 + 3*8

func appendRecord(b []byte, m *meta, entries []*raftpb.Entry) ([]byte, error) {
	for _, v := range []uint64{m.base, m.baseTerm, m.last, m.checkpoint, m.state, m.mark} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	has := byte(0)
	if m.hard != nil {
		has = 1
	}
	b = append(b, has)
	for _, v := range []uint64{m.hard.GetTerm(), m.hard.GetVote(), m.hard.GetCommit()} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	b, err := appendMessage(b, m.snapshot)
	for i := 0; i < len(entries) && err == nil; i++ {
		b, err = appendMessage(b, entries[i])
	}
	return b, err
}

func appendMessage(b []byte, m proto.Message) ([]byte, error) {
	start := len(b)
	b, err := proto.MarshalOptions{}.MarshalAppend(append(b, 0, 0, 0, 0), m)
	if err != nil {
		return b, err
	}
	size := len(b) - start - 4
	if size > math.MaxUint32 {
		return b, errors.New("a part of the record is too large")
	}
	binary.BigEndian.PutUint32(b[start:], uint32(size))
	return b, nil
}

var errRecord = errors.New("a record of the log is not readable")

// decodeRecord decodes a record. The results do not share memory with b.
func decodeRecord(b []byte) (m *meta, entries []*raftpb.Entry, err error) {
	if len(b) < metaFixed {
		return nil, nil, errRecord
	}
	next := func() uint64 {
		v := binary.BigEndian.Uint64(b)
		b = b[8:]
		return v
	}
	m = &meta{snapshot: &raftpb.SnapshotMetadata{}}
	for _, p := range []*uint64{&m.base, &m.baseTerm, &m.last, &m.checkpoint, &m.state, &m.mark} {
		*p = next()
	}
	has := b[0]
	b = b[1:]
	term, vote, commit := next(), next(), next()
	if has == 1 {
		m.hard = &raftpb.HardState{Term: &term, Vote: &vote, Commit: &commit}
	}
	if b, err = takeMessage(b, m.snapshot); err != nil || has > 1 {
		return nil, nil, errRecord
	}
	for len(b) > 0 {
		e := &raftpb.Entry{}
		if b, err = takeMessage(b, e); err != nil {
			return nil, nil, err
		}
		if n := len(entries); n > 0 && e.GetIndex() != entries[n-1].GetIndex()+1 {
			return nil, nil, errRecord
		}
		entries = append(entries, e)
	}
	if n := len(entries); n > 0 && entries[n-1].GetIndex() != m.last {
		return nil, nil, errRecord
	}
	return m, entries, nil
}

// takeMessage decodes a length-prefixed message from the start of b into m, and returns the rest of b.
func takeMessage(b []byte, m proto.Message) (rest []byte, err error) {
	if len(b) < 4 {
		return nil, errRecord
	}
	size := binary.BigEndian.Uint32(b)
	if b = b[4:]; uint64(size) > uint64(len(b)) || proto.Unmarshal(b[:size], m) != nil {
		return nil, errRecord
	}
	return b[size:], nil
}
