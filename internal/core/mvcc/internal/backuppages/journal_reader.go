package backuppages

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// changesAuth reports whether a stored entry stands for a change of users and roles. Only such entries have no content.
func changesAuth(e *kvpb.JournalEntry) bool {
	return len(e.Command) == 0 && e.Lease == nil && !e.Swept && !e.MadeRevision
}

// journalReader reads the journal entries of a state, and can move back to earlier states for older entries.
type journalReader struct {
	View store.View // Rewind may replace it; the caller closes the final view
	Last uint64     // the newest entry in View
	// ReadAt opens the state as of a TS, which has the given revision.
	ReadAt func(ts store.TS, revision int64) (store.View, error)
}

// Rewind moves the journalReader back to an earlier state that still has the entry with the given number. Each step opens the state as
// of the oldest entry in View, which has the entries before that one.
func (j *journalReader) Rewind(number uint64) error {
	for number+JournalLength <= j.Last {
		oldest, ts, err := j.Entry(j.Last - JournalLength + 1)
		if err != nil {
			return err
		}
		view, err := j.ReadAt(ts, oldest.Revision)
		if gone, ok := errors.AsType[*api.Error](err); ok && gone.Kind == api.KindCompacted {
			e := api.Errorf(api.KindCompacted, "journal entry %d has been compacted", number)
			e.Compacted = gone.Compacted
			return e
		} else if err != nil {
			return err
		}
		j.View.Close()
		j.View, j.Last = view, oldest.Number
	}
	return nil
}

// Entry returns an entry in View, and the TS of its command.
func (j *journalReader) Entry(number uint64) (*kvpb.JournalEntry, store.TS, error) {
	var ts [1]uint64
	var encoded []byte
	found, err := stored.GetRow(j.View, journalEntryKey(number), ts[:], &encoded)
	if err != nil {
		return nil, 0, err
	}
	e, c := &kvpb.JournalEntry{}, &command.Command{}
	if !found || proto.Unmarshal(encoded, e) != nil || proto.Unmarshal(e.Command, c) != nil {
		return nil, 0, fmt.Errorf("%w: entry %d of the journal", store.ErrCorrupt, number)
	}
	if _, sets := c.BucketRequest().(*kvpb.BucketSetRequest); sets {
		e.BucketId = ts[0]
	}
	return e, store.TS(ts[0]), nil
}

// Batch returns about maxBytes of entries, starting with the given number. It stops before a change of users and roles whose
// content was not recorded, because that entry needs a full copy of all users and roles.
func (j *journalReader) Batch(number uint64, maxBytes int) (entries []*kvpb.JournalEntry, err error) {
	for size := 0; number <= j.Last; number++ {
		e, ts, err := j.Entry(number)
		if err == nil && changesAuth(e) {
			if e.Auth, err = j.authChanges(e, ts); e.Auth == nil && (err == nil || api.KindOf(err) == api.KindCompacted) {
				break
			}
		}
		if err != nil {
			return nil, err
		}
		size += proto.Size(e)
		if size > maxBytes && len(entries) > 0 {
			break
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// authChanges returns the changes of an entry for users and roles, nil if they were not recorded.
func (j *journalReader) authChanges(e *kvpb.JournalEntry, ts store.TS) (*kvpb.BackupAuth, error) {
	if a, err := readAuthChanges(j.View, e); a != nil || err != nil { // the newest change is in View, so it is readable even after a compaction
		return a, err
	}
	view, err := j.ReadAt(ts, e.Revision)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	return readAuthChanges(view, e)
}

func readAuthChanges(view store.View, e *kvpb.JournalEntry) (*kvpb.BackupAuth, error) {
	var number [1]uint64
	var encoded []byte
	if _, err := stored.GetRow(view, journalAuthKey, number[:], &encoded); err != nil || number[0] != e.Number {
		return nil, err
	}
	a := &kvpb.BackupAuth{}
	if err := proto.Unmarshal(encoded, a); err != nil {
		return nil, fmt.Errorf("%w: changes of entry %d of the journal: %w", store.ErrCorrupt, e.Number, err)
	}
	return a, nil
}
