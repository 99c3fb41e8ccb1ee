package mvcc

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// beginEntry is beginBackup for the journal. It adds one entry to the first page, or a batch of
// about maxBytes. The pages of a single entry have all users and roles if it changed them. For an
// entry that does not exist yet, there is one page with the present revision and members.
func (p *Published) beginEntry(q *BackupQuery, first *kvpb.BackupPage, cluster uint64, maxBytes int) error {
	p, view, err := p.open()
	if err != nil {
		return err
	}
	q.head = &kvpb.BackupPage{
		Revision: p.Revision, ClusterId: cluster, ClusterUid: p.Roster.GetUid(), Term: p.Term,
		NextEntry: p.NextEntry(), LeasesJournaled: p.Roster.GetVersion() >= roster.Version4,
	}
	q.part = backupEnd
	j := journalReader{p: p, view: view, last: p.journaled}
	defer func() { j.view.Close() }()
	if q.ask.Entry > p.journaled {
		first.Members = roster.IDs(p.Roster)
		return nil
	}
	if err := j.rewind(q.ask.Entry); err != nil {
		return err
	}
	if q.ask.Batch {
		if first.Entries, err = j.batch(q.ask.Entry, maxBytes); err != nil {
			return err
		} else if n := len(first.Entries); n > 0 {
			q.head.Revision, q.head.NextEntry = first.Entries[n-1].Revision, first.Entries[n-1].Number+1
			return nil
		}
	}
	e, ts, err := j.entry(q.ask.Entry)
	if err != nil {
		return err
	}
	first.Entry, q.head.Revision, q.head.NextEntry = e, e.Revision, e.Number+1
	if changesAuth(e) {
		q.ts, q.part, q.from = ts, backupAuth, make([]byte, 8)
		q.Held, err = p.readAt(q.ts, e.Revision)
	}
	return err
}

// changesAuth reports whether a stored entry is for users and roles: it has no content.
func changesAuth(e *kvpb.JournalEntry) bool {
	return len(e.Command) == 0 && e.Lease == nil && !e.Swept && !e.MadeRevision
}

// journalReader reads the entries of one state.
type journalReader struct {
	p    *Published
	view store.View
	last uint64 // the newest entry in view
}

// rewind moves back to a state that has an entry. The state as of the oldest entry in view has
// the entries before that.
func (j *journalReader) rewind(number uint64) error {
	for number+journalLength <= j.last {
		oldest, ts, err := j.entry(j.last - journalLength + 1)
		if err != nil {
			return err
		}
		view, err := j.p.readAt(ts, oldest.Revision)
		if isCompacted(err) {
			e := api.Errorf(api.KindCompacted, "journal entry %d has been compacted", number)
			e.Compacted = j.p.m.Published().Compacted
			return e
		} else if err != nil {
			return err
		}
		j.view.Close()
		j.view, j.last = view, oldest.Number
	}
	return nil
}

// entry returns an entry in view, and the TS of its command.
func (j *journalReader) entry(number uint64) (*kvpb.JournalEntry, store.TS, error) {
	var ts [1]uint64
	var encoded []byte
	found, err := (&rows{view: j.view}).get(journalKey(number), ts[:], &encoded)
	if err != nil {
		return nil, 0, err
	}
	e, c := &kvpb.JournalEntry{}, &command.Command{}
	if !found || proto.Unmarshal(encoded, e) != nil || proto.Unmarshal(e.Command, c) != nil {
		return nil, 0, fmt.Errorf("%w: entry %d of the journal", store.ErrCorrupt, number)
	}
	if c.GetBucketSet() != nil {
		e.BucketId = ts[0]
	}
	return e, store.TS(ts[0]), nil
}

// batch returns about maxBytes of entries from a number on. It ends before one that needs all
// users and roles.
func (j *journalReader) batch(number uint64, maxBytes int) (entries []*kvpb.JournalEntry, err error) {
	for size := 0; number <= j.last; number++ {
		e, ts, err := j.entry(number)
		if err == nil && changesAuth(e) {
			if e.Auth, err = j.authChanges(e, ts); e.Auth == nil && (err == nil || isCompacted(err)) {
				break
			}
		}
		if err != nil {
			return nil, err
		}
		if size += proto.Size(e); size > maxBytes && len(entries) > 0 {
			break
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// authChanges returns the changes of an entry for users and roles, nil if they were not recorded.
func (j *journalReader) authChanges(e *kvpb.JournalEntry, ts store.TS) (*kvpb.BackupAuth, error) {
	if a, err := readAuthChanges(j.view, e); a != nil || err != nil { // no compaction takes the newest
		return a, err
	}
	view, err := j.p.readAt(ts, e.Revision)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	return readAuthChanges(view, e)
}

func readAuthChanges(view store.View, e *kvpb.JournalEntry) (*kvpb.BackupAuth, error) {
	var number [1]uint64
	var encoded []byte
	if _, err := (&rows{view: view}).get(journalAuthKey, number[:], &encoded); err != nil || number[0] != e.Number {
		return nil, err
	}
	a := &kvpb.BackupAuth{}
	if err := proto.Unmarshal(encoded, a); err != nil {
		return nil, fmt.Errorf("%w: changes of entry %d of the journal: %w", store.ErrCorrupt, e.Number, err)
	}
	return a, nil
}
