package backuppages

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// SourceStore is what a backup needs of the state machine.
type SourceStore interface {
	// Open opens the state as of a revision, 0 being the newest.
	Open(revision int64) (*Snapshot, error)
	// ReadAt opens the state as of the timestamp ts. revision is the revision that the store had at that timestamp.
	ReadAt(ts store.TS, revision int64) (store.View, error)
	// Read returns a reader of a view as of ts.
	Read(view store.View, ts store.TS) SourceState
	// Events returns all events of a revision, or false if they are compacted or too many.
	Events(revision int64) (events []*kvpb.Event, ok bool, err error)
}

// Snapshot is an open state.
type Snapshot struct {
	View     store.View
	TS       store.TS
	Revision int64
	Newest   bool
	Purged   bool            // a later purge hides values, which this state may have
	Roster   *command.Roster // as of View
	Term     uint64          // the Raft term of the newest state
	// Count counts the keys.
	Count func() (int64, error)
}

// SourceState reads the contents of a backup from one state. Each scan ends when its callback returns false.
type SourceState interface {
	feature.State
	Auth() (*auth.State, error)
	// Leases scans the leases with ids greater than after, as unsigned numbers.
	Leases(after int64, fn func(id, ttlMillis int64) (bool, error)) error
	// Keys scans the keys from a key on. It calls fn with each key that more accepts; kv is valid during the call.
	Keys(from []byte, more func(key []byte) bool, fn func(kv *kvpb.KeyValue, sub int64)) error
}

// Source produces the pages of backups from one node's state.
type Source struct {
	Store    SourceStore
	Features []feature.Backup
	Cluster  uint64
	Roster   *command.Roster // the newest roster of the cluster
	Now      int64           // Unix time in milliseconds
	MaxBytes int             // the approximate size of a page
}

// Page returns the encoded page that q asks for.
func (s *Source) Page(q *BackupQuery) (page []byte, err error) {
	defer func() {
		if q.Held != nil && (err != nil || q.part == partEnd) {
			q.Held.Close()
			q.Held = nil
		}
	}()
	first := &kvpb.BackupPage{} // the fields that only the first page has
	switch {
	case q.ts == 0 && q.ask.Entry != 0:
		err = s.beginEntry(q, first)
	case q.ts == 0:
		err = s.begin(q, first)
	case q.head.ClusterId != s.Cluster, q.head.ClusterUid != "" && q.head.ClusterUid != s.Roster.GetUid():
		err = errNext
	case q.Held == nil:
		q.Held, err = s.Store.ReadAt(q.ts, q.head.Revision)
	}
	if err != nil {
		return nil, err
	}
	w := pageWriter{state: s.Store.Read(q.Held, q.ts), features: s.Features, q: q, max: s.MaxBytes}
	if err := w.state.Spend(w.max); err != nil {
		return nil, err
	}
	if err = cmp.Or(w.Add(q.head), w.Add(first)); err == nil {
		w.max += len(w.buf) // the header does not count, so that every page has room for data
		err = w.run()
	}
	return w.buf, err
}

// open opens a state as q.Held, and sets the fields that all its pages share in q.head. It also returns the number of the
// journal's last entry.
func (s *Source) open(q *BackupQuery, revision int64) (state *Snapshot, last uint64, err error) {
	if state, err = s.Store.Open(revision); err != nil {
		return nil, 0, err
	}
	q.Held, q.from = state.View, make([]byte, 8)
	last, err = LastJournalNumber(state.View)
	q.head = &kvpb.BackupPage{
		Revision: state.Revision, ClusterId: s.Cluster, ClusterUid: s.Roster.GetUid(), Term: state.Term,
		NextEntry: NextJournalNumber(state.Roster, last), LeasesJournaled: capability.FullJournal.In(state.Roster),
	}
	return state, last, err
}

// begin begins a backup.
func (s *Source) begin(q *BackupQuery, first *kvpb.BackupPage) error {
	state, _, err := s.open(q, q.ask.Revision)
	if err != nil {
		return err
	}
	q.ts, first.Members = state.TS, roster.IDs(s.Roster)
	if state.Newest {
		q.head.TimeMillis = s.Now
	}
	if q.ask.WithoutKeys {
		return nil
	}
	if state.Purged { // only the first page is refused, so that no purge ends a running backup
		return api.Errorf(api.KindCompacted, "values have been purged since revision %d: back up a newer revision", state.Revision)
	}
	first.Gaps = roster.Gaps(s.Roster)
	if q.head.Count, err = state.Count(); err == nil {
		first.LastChange, err = s.describe(state.Revision)
	}
	return err
}

// smallRevisionBytes is the size up to which the result of describe is always included in a backup, because it fits into the
// smallest reply.
const smallRevisionBytes = 512

// describe returns what a restore needs, in addition to the keys, to reconstruct the events of the backup's revision: their
// number and the deletes. It returns nil if the events are compacted, or would take much of a page.
func (s *Source) describe(revision int64) (*kvpb.BackupRevision, error) {
	events, ok, err := s.Store.Events(revision)
	if !ok {
		return nil, err
	}
	described := &kvpb.BackupRevision{Events: int64(len(events))}
	described.Deletes = slices.DeleteFunc(events, func(e *kvpb.Event) bool { return e.Type != kvpb.Event_DELETE })
	if proto.Size(described) > max(s.MaxBytes/2, smallRevisionBytes) {
		return nil, nil
	}
	return described, nil
}

// beginEntry begins the answer to a request for the journal. It adds one journal entry to the first page, or a batch of entries
// of about MaxBytes. If a single entry is returned and it changed users or roles, the pages also contain all users and roles. For
// an entry that does not exist yet, there is one page with the current revision and members.
func (s *Source) beginEntry(q *BackupQuery, first *kvpb.BackupPage) error {
	state, last, err := s.open(q, 0)
	if err != nil {
		return err
	}
	j := journalReader{View: q.Held, Last: last, ReadAt: s.Store.ReadAt}
	defer func() { j.View.Close() }()
	q.Held, q.part = nil, partEnd
	if q.ask.Entry > last {
		first.Members = roster.IDs(state.Roster)
		return nil
	}
	if err := j.Rewind(q.ask.Entry); err != nil {
		return err
	}
	if q.ask.Batch {
		if first.Entries, err = j.Batch(q.ask.Entry, s.MaxBytes); err != nil {
			return err
		} else if n := len(first.Entries); n > 0 {
			q.head.Revision, q.head.NextEntry = first.Entries[n-1].Revision, first.Entries[n-1].Number+1
			return nil
		}
	}
	e, ts, err := j.Entry(q.ask.Entry)
	if err != nil {
		return err
	}
	first.Entry, q.head.Revision, q.head.NextEntry = e, e.Revision, e.Number+1
	if changesAuth(e) {
		q.ts, q.part = ts, partAuth
		q.Held, err = s.Store.ReadAt(ts, e.Revision)
	}
	return err
}
