package mvcc

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// The journal lists the newest commands whose effects events do not show, numbered from 1, so
// that a continuous backup can record them in order between the events. It begins with cluster
// version 3. Its rows:
//
//	'J'              number of commands so far
//	'J' | number 8   TS of the command | kvpb.JournalEntry
//	'J' | 'a'        number | kvpb.BackupAuth: what the last change of users and roles did
//
// An entry for users and roles has no content: it is read as of the entry's TS, from the last
// row, which exists from cluster version 4 on, or else from all users and roles.
var (
	journalHeadKey = []byte{prefixJournal}
	journalAuthKey = []byte{prefixJournal, 'a'}
)

// journalLength is how many entries the newest state has. Older ones are read from earlier
// states, until those are compacted.
const journalLength = 4096

func journalKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{prefixJournal}, number)
}

// replayed reports whether a restore repeats a command from the journal. It does so after the
// events of the command's own revision, so the repetition must not change any key.
func replayed(c *command.Command) bool {
	switch c.GetOp().(type) {
	case *command.Command_Retain, *command.Command_Purge,
		*command.Command_BucketSet, *command.Command_BucketPurge, *command.Command_BucketDelete:
		return true
	}
	return false
}

// journalEntry returns the entry of a command that has been committed, without its number, or nil
// if it needs none. before is the store's revision before the command, m its marking.
func (b *batch) journalEntry(c *command.Command, before int64, m retained.Marking) (_ *kvpb.JournalEntry, err error) {
	if c.BucketRequest() != nil || c.GetPurge() != nil {
		c = b.effect
	}
	var lease *kvpb.BackupLease
	made, needed := b.meta.revision > before, c.GetAuth() != nil || replayed(c)
	if b.roster.GetVersion() < roster.Version4 {
		m = retained.Marking{}
	} else if n := len(b.timers); n > b.timed && b.timers[n-1].Lease != 0 {
		lease, needed = &kvpb.BackupLease{Id: b.timers[n-1].Lease, TtlMillis: b.timers[n-1].TTLMillis}, true
	} else {
		needed = needed || c.GetSweep() != nil || made && m != retained.Marking{}
	}
	if !needed || b.roster.GetVersion() < roster.Version3 {
		return nil, nil
	}
	e := &kvpb.JournalEntry{
		Revision: b.meta.revision, MadeRevision: made, TimeNanos: b.stamp.time, Lease: lease, MarkerTtlMillis: m.TTLMillis, NoMarkers: m.NoMarker,
	}
	if e.Swept = c.GetSweep() != nil; b.roster.GetVersion() >= roster.Version4 && (e.Swept || replayed(c)) {
		e.SweepContinues = b.rules.Due(b.stamp.time, false)
	}
	if replayed(c) {
		e.Command, err = deterministic.Marshal(&command.Command{Op: c.Op})
	}
	return e, err
}

var deterministic = proto.MarshalOptions{Deterministic: true}

// journal records a command that has been committed, if it belongs in the journal.
func (b *batch) journal(c *command.Command, before int64, m retained.Marking) error {
	e, err := b.journalEntry(c, before, m)
	if e == nil || err != nil {
		return err
	}
	b.journaled++
	e.Number = b.journaled
	encoded, err := deterministic.Marshal(e)
	if err != nil {
		return err
	}
	key := journalKey(e.Number)
	b.muts = append(b.muts, b.row(journalHeadKey, nil, e.Number), b.row(key, encoded, uint64(b.src.ts)))
	if e.Number > journalLength {
		b.muts = append(b.muts, deletion(journalKey(e.Number-journalLength), b.src.ts))
	}
	b.m.digest.auth(key, encoded)
	if c.GetAuth() == nil || b.roster.GetVersion() < roster.Version4 {
		return nil
	}
	return b.journalAuth(c.GetAuth())
}

// journalAuth records the changes of the newest entry, if they fit into a row.
func (b *batch) journalAuth(r *kvpb.AuthChangeRequest) error {
	a := &kvpb.BackupAuth{Revision: b.auth.Settings.Revision, Continues: true}
	for _, c := range r.Changes {
		if c.GetEnable() != nil { // a backup never has the key that signs tokens
			c = &kvpb.AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{}}}
		}
		a.Changes = append(a.Changes, c)
	}
	encoded, err := deterministic.Marshal(a)
	if err == nil && rowHeaderBytes+8+len(encoded) <= store.MaxStateValueBytes {
		b.muts = append(b.muts, b.row(journalAuthKey, encoded, b.journaled))
	}
	return err
}

// readJournaled returns the number of the newest entry, 0 for none.
func readJournaled(view store.View) (uint64, error) {
	var number [1]uint64
	_, err := (&rows{view: view}).get(journalHeadKey, number[:], nil)
	return number[0], err
}

// nextEntry is the number of the first entry that a state does not include; 0 if it has no journal.
func nextEntry(r *command.Roster, journaled uint64) uint64 {
	if r.GetVersion() < roster.Version3 {
		return 0
	}
	return journaled + 1
}

// NextEntry is the number that the next entry of the journal gets; 0 below cluster version 3.
func (p *Published) NextEntry() uint64 { return nextEntry(p.Roster, p.journaled) }

// describeJournal sets what a page says about the journal as of a view.
func describeJournal(p *kvpb.BackupPage, view store.View) error {
	r, err := readRoster(view)
	if err != nil {
		return err
	}
	journaled, err := readJournaled(view)
	p.NextEntry, p.LeasesJournaled = nextEntry(r, journaled), r.GetVersion() >= roster.Version4
	return err
}
