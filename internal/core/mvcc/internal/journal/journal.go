// Package journal records the newest commands whose effects do not show in events, such as changes of users, leases and retention
// rules. Its entries are numbered from 1, so that a continuous backup can store them in order between the events. The journal
// begins with cluster version 3. Its rows:
//
//	'J'              number of commands so far
//	'J' | number 8   TS of the command | kvpb.JournalEntry
//	'J' | 'a'        number | kvpb.BackupAuth: what the last change of users and roles did
//
// An entry for a change of users and roles has no content. A reader gets the content from the state as of the entry's TS: from
// the row 'J' | 'a', which exists from cluster version 4 on, or else by reading all users and roles. The digest has each entry as
//
//	'U' | length 4 | state key | length 4 | kvpb.JournalEntry
package journal

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// Prefix is the first byte of the journal's state keys.
	Prefix = 'J'
	// Length is how many journal entries the newest state keeps. Older entries are read from earlier states, until those states
	// are compacted.
	Length = 4096
)

var (
	headKey = []byte{Prefix}
	authKey = []byte{Prefix, 'a'}

	deterministic = proto.MarshalOptions{Deterministic: true}
)

func entryKey(number uint64) []byte { return binary.BigEndian.AppendUint64([]byte{Prefix}, number) }

// Last returns the number of the newest entry, 0 for none.
func Last(view store.View) (uint64, error) {
	var number [1]uint64
	_, err := row.Get(view, headKey, number[:], nil)
	return number[0], err
}

// Next returns the number of the entry that follows last, or 0 if the cluster version has no journal.
func Next(r *command.Roster, last uint64) uint64 {
	if !capability.Journal.In(r) {
		return 0
	}
	return last + 1
}

// Store is what a Writer needs of the state machine.
type Store interface {
	feature.Rows
	Command() feature.Command
	Digest(effect []byte)
	// SweepDue reports whether retention rules have work left.
	SweepDue() bool
}

// Outcome describes the effects of a committed command that its events do not show.
type Outcome struct {
	Replay       *command.Command // the command that a restore replays: see feature.Store.Journal
	Swept        bool
	Marking      retained.Marking
	Lease        int64 // the lease that the command granted or ended
	LeaseMillis  int64 // that lease's TTL; 0 if the lease ended
	Auth         *kvpb.AuthChangeRequest
	AuthRevision uint64 // the auth revision after the change in Auth
}

// Writer adds entries to the journal.
type Writer struct {
	Store Store
	Last  uint64 // the number of the newest entry
}

// Record adds an entry for the command that has just been committed, if it needs one.
func (w *Writer) Record(o Outcome) (err error) {
	if o == (Outcome{}) {
		return nil
	}
	c := w.Store.Command() // c.Revision now includes the committed command's revision
	version, madeRevision := c.Roster.GetVersion(), c.Changes > 0
	if !capability.FullJournal.At(version) {
		o.Marking, o.Lease = retained.Marking{}, 0
	}
	needed := o.Auth != nil || o.Replay != nil || o.Lease != 0 || (o.Swept && capability.FullJournal.At(version)) || (madeRevision && o.Marking != retained.Marking{})
	if !needed || !capability.Journal.At(version) {
		return nil
	}
	w.Last++
	e := &kvpb.JournalEntry{
		Number: w.Last, Revision: c.Revision, MadeRevision: madeRevision, TimeNanos: c.Time, Swept: o.Swept,
		MarkerTtlMillis: o.Marking.TTLMillis, NoMarkers: o.Marking.NoMarker,
		SweepContinues: capability.FullJournal.At(version) && (o.Swept || o.Replay != nil) && w.Store.SweepDue(),
	}
	if o.Lease != 0 {
		e.Lease = &kvpb.BackupLease{Id: o.Lease, TtlMillis: o.LeaseMillis}
	}
	if o.Replay != nil {
		if e.Command, err = deterministic.Marshal(o.Replay); err != nil {
			return err
		}
	}
	if err := w.write(e, c.TS); err != nil || o.Auth == nil || !capability.FullJournal.At(version) {
		return err
	}
	return w.writeAuth(o.Auth, o.AuthRevision)
}

func (w *Writer) write(e *kvpb.JournalEntry, ts store.TS) error {
	encoded, err := deterministic.Marshal(e)
	if err != nil {
		return err
	}
	key := entryKey(e.Number)
	w.Store.PutRow(headKey, nil, e.Number)
	w.Store.PutRow(key, encoded, uint64(ts))
	if e.Number > Length {
		w.Store.DeleteRow(entryKey(e.Number - Length))
	}
	w.Store.Digest(feature.AppendEffect(nil, 'U', key, encoded))
	return nil
}

// writeAuth stores the changes of users and roles that belong to the newest journal entry, if they fit into a row.
func (w *Writer) writeAuth(r *kvpb.AuthChangeRequest, revision uint64) error {
	a := &kvpb.BackupAuth{Revision: revision, Continues: true}
	for _, c := range r.Changes {
		if c.GetEnable() != nil { // a backup never has the key that signs tokens
			c = &kvpb.AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{}}}
		}
		a.Changes = append(a.Changes, c)
	}
	encoded, err := deterministic.Marshal(a)
	if err == nil && row.HeaderBytes+8+len(encoded) <= store.MaxStateValueBytes {
		w.Store.PutRow(authKey, encoded, w.Last)
	}
	return err
}
