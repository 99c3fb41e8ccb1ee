package backuppages

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// journalPrefix is the first byte of the journal's state keys.
	journalPrefix = 'J'
	// JournalLength is how many journal entries the newest state keeps. Older entries are read from earlier states, until those states
	// are compacted.
	JournalLength = 4096
)

var (
	journalHeadKey = []byte{journalPrefix}
	journalAuthKey = []byte{journalPrefix, 'a'}

	deterministic = proto.MarshalOptions{Deterministic: true}
)

func journalEntryKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{journalPrefix}, number)
}

// LastJournalNumber returns the number of the newest entry, 0 for none.
func LastJournalNumber(view store.View) (uint64, error) {
	var number [1]uint64
	_, err := stored.GetRow(view, journalHeadKey, number[:], nil)
	return number[0], err
}

// NextJournalNumber returns the number of the entry that follows last, or 0 if the cluster version has no journal.
func NextJournalNumber(r *command.Roster, last uint64) uint64 {
	if !capability.Journal.In(r) {
		return 0
	}
	return last + 1
}

// JournalStore is what a JournalWriter needs of the state machine.
type JournalStore interface {
	feature.Rows
	Command() feature.Command
	Digest(effect []byte)
	// SweepDue reports whether retention rules have work left.
	SweepDue() bool
}

// JournalOutcome describes the effects of a committed command that its events do not show.
type JournalOutcome struct {
	Replay       *command.Command // the command that a restore replays: see feature.Store.Journal
	Swept        bool
	Marking      retention.Marking
	Lease        int64 // the lease that the command granted or ended
	LeaseMillis  int64 // that lease's TTL; 0 if the lease ended
	Auth         *kvpb.AuthChangeRequest
	AuthRevision uint64 // the auth revision after the change in Auth
}

// JournalWriter adds entries to the journal.
type JournalWriter struct {
	Store JournalStore
	Last  uint64 // the number of the newest entry
}

// Record adds an entry for the command that has just been committed, if it needs one.
func (w *JournalWriter) Record(o JournalOutcome) (err error) {
	if o == (JournalOutcome{}) {
		return nil
	}
	c := w.Store.Command() // c.Revision now includes the committed command's revision
	version, madeRevision := c.Roster.GetVersion(), c.Changes > 0
	if !capability.FullJournal.At(version) {
		o.Marking, o.Lease = retention.Marking{}, 0
	}
	needed := o.Auth != nil || o.Replay != nil || o.Lease != 0 || (o.Swept && capability.FullJournal.At(version)) || (madeRevision && o.Marking != retention.Marking{})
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

func (w *JournalWriter) write(e *kvpb.JournalEntry, ts store.TS) error {
	encoded, err := deterministic.Marshal(e)
	if err != nil {
		return err
	}
	key := journalEntryKey(e.Number)
	w.Store.PutRow(journalHeadKey, nil, e.Number)
	w.Store.PutRow(key, encoded, uint64(ts))
	if e.Number > JournalLength {
		w.Store.DeleteRow(journalEntryKey(e.Number - JournalLength))
	}
	w.Store.Digest(feature.AppendEffect(nil, 'U', key, encoded))
	return nil
}

// writeAuth stores the changes of users and roles that belong to the newest journal entry, if they fit into a row.
func (w *JournalWriter) writeAuth(r *kvpb.AuthChangeRequest, revision uint64) error {
	a := &kvpb.BackupAuth{Revision: revision, Continues: true}
	for _, c := range r.Changes {
		if c.GetEnable() != nil { // a backup never has the key that signs tokens
			c = &kvpb.AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{}}}
		}
		a.Changes = append(a.Changes, c)
	}
	encoded, err := deterministic.Marshal(a)
	if err == nil && stored.RowHeaderBytes+8+len(encoded) <= store.MaxStateValueBytes {
		w.Store.PutRow(journalAuthKey, encoded, w.Last)
	}
	return err
}
