package mvcc

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// The journal lists the newest commands whose effects events do not show, numbered from 1, so
// that a continuous backup can record them in order between the events. It begins with cluster
// version 3. Its rows:
//
//	'J'              number of commands so far
//	'J' | number 8   TS of the command | kvpb.JournalEntry
//
// An entry for users and roles has no command: they are read as of its TS.
var journalHeadKey = []byte{prefixJournal}

// journalLength is how many entries are kept. A backup that is further behind takes a new base.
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

// journal records a command that has been committed, if it belongs in the journal. before is
// the store's revision before the command.
func (b *batch) journal(c *command.Command, before int64) error {
	if c.BucketRequest() != nil {
		c = b.effect
	}
	if c.GetAuth() == nil && !replayed(c) || b.roster.GetVersion() < roster.Version3 {
		return nil
	}
	b.journaled++
	e := &kvpb.JournalEntry{Number: b.journaled, Revision: b.meta.revision, MadeRevision: b.meta.revision > before, TimeNanos: b.stamp.time}
	encode := proto.MarshalOptions{Deterministic: true}.Marshal
	var err error
	if replayed(c) {
		if e.Command, err = encode(&command.Command{Op: c.Op}); err != nil {
			return err
		}
	}
	encoded, err := encode(e)
	if err != nil {
		return err
	}
	key := journalKey(e.Number)
	b.muts = append(b.muts, b.row(journalHeadKey, nil, e.Number), b.row(key, encoded, uint64(b.src.ts)))
	if e.Number > journalLength {
		b.muts = append(b.muts, deletion(journalKey(e.Number-journalLength), b.src.ts))
	}
	b.m.digest.auth(key, encoded)
	return nil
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

// nextEntryAt is NextEntry as of a view.
func nextEntryAt(view store.View) (uint64, error) {
	r, err := readRoster(view)
	if err != nil {
		return 0, err
	}
	journaled, err := readJournaled(view)
	return nextEntry(r, journaled), err
}

// beginEntry is beginBackup for an entry of the journal. Its pages have the users and roles if
// it changed them. For an entry that does not exist yet, there is one page with the present
// revision.
func (p *Published) beginEntry(q *BackupQuery, cluster uint64) (*kvpb.JournalEntry, error) {
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	q.head = &kvpb.BackupPage{Revision: p.Revision, ClusterId: cluster, ClusterUid: p.Roster.GetUid(), Term: p.Term, NextEntry: p.NextEntry()}
	q.part = backupEnd
	if q.ask.Entry > p.journaled {
		return nil, nil
	}
	var ts [1]uint64
	var encoded []byte
	if found, err := (&rows{view: view}).get(journalKey(q.ask.Entry), ts[:], &encoded); err != nil {
		return nil, err
	} else if !found {
		e := api.Errorf(api.KindCompacted, "journal entry %d is no longer available: the journal keeps the last %d", q.ask.Entry, journalLength)
		e.Compacted = p.Compacted
		return nil, e
	}
	e := &kvpb.JournalEntry{}
	if err := proto.Unmarshal(encoded, e); err != nil {
		return nil, fmt.Errorf("%w: entry %d of the journal: %w", store.ErrCorrupt, q.ask.Entry, err)
	}
	q.head.Revision, q.head.NextEntry = e.Revision, e.Number+1
	if len(e.Command) == 0 {
		q.ts, q.part, q.from = store.TS(ts[0]), backupAuth, make([]byte, 8)
		q.Held, err = p.readAt(q.ts, e.Revision)
	}
	return e, err
}

// entryCommand returns the command that a page's journal entry repeats, nil for none.
func entryCommand(p *kvpb.BackupPage) (*command.Command, error) {
	e := p.Entry
	if len(e.GetCommand()) == 0 {
		return nil, nil
	}
	c := &command.Command{}
	if proto.Unmarshal(e.Command, c) != nil || !replayed(c) || e.Revision != p.Revision {
		return nil, fmt.Errorf("the backup's journal entry %d is not a command that can be replayed at revision %d", e.Number, p.Revision)
	}
	if err := Check(c); err != nil {
		return nil, fmt.Errorf("the backup's journal entry %d: %w", e.Number, err)
	}
	return c, nil
}

// repeat applies the command of a page's journal entry, if it has one.
func (l *Loader) repeat(p *kvpb.BackupPage) error {
	c, err := entryCommand(p)
	if c == nil || err != nil {
		return err
	}
	if err := l.st.end(); err != nil {
		return err
	}
	for more := true; more && err == nil; {
		err = l.entry(l.m.meta.index+1, 0, func(b *batch) (err error) {
			more, err = b.repeat(c, p.Entry.TimeNanos)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("the backup's journal entry %d: %w", p.Entry.Number, err)
	}
	return nil
}

// repeat runs a command of the journal. more means that it is a purge, and now names the rest
// of its range: the steps of a purge need not end where they did in the cluster.
func (b *batch) repeat(c *command.Command, time int64) (more bool, err error) {
	defer func(loading *command.Roster) { b.roster = loading }(b.roster)
	b.roster = &command.Roster{Version: roster.Version3}
	b.meta.time = max(b.meta.time, time) // not timedSince: the restored cluster has no history before its own
	b.stamp, b.repeating = stamp{time: b.meta.time}, true
	resp, err := b.run(c)
	if err != nil {
		return false, err
	} else if len(b.changes) > 0 {
		return false, errors.New("it changes keys")
	}
	if purged, ok := resp.(*kvpb.PurgeResponse); ok && len(purged.Next) > 0 {
		c.GetPurge().Key, more = purged.Next, true
	}
	if purged, ok := resp.(*kvpb.BucketPurgeResponse); ok && len(purged.Next) > 0 {
		c.GetBucketPurge().From, more = purged.Next, true
	}
	return more, b.commit()
}
