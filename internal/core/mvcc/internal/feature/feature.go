// Package feature is the contract between the state machine and the features that are built on its keys and revisions: retention
// rules, buckets and quotas. A feature is a package with a Definition and an Applier, and has an entry in the list in mvcc's
// features.go. A feature does not import package mvcc. It declares an interface with the methods that it needs from the state
// machine.
package feature

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Definition is the part of a feature that needs no state.
type Definition struct {
	// Owns reports whether the feature applies a command.
	Owns func(*command.Command) bool
	// Check refuses a command of the feature that is invalid in any state.
	Check func(*command.Command) *api.Error
	// Replayable reports whether a restore accepts a command of the feature from the journal.
	Replayable func(*command.Command) bool
	// Temporary, if not nil, reports whether the cause of one of the feature's errors goes away by itself. Such an error is not
	// remembered with a message id, so that a retry can succeed.
	Temporary func(error) bool
	// Purges, if not nil, returns the keys whose values a successful command of the feature has purged, or
	// false. The state machine then removes those values from the remembered replies, and hides them in the history.
	Purges func(c *command.Command, resp proto.Message, members *command.Roster) (Purged, bool)
	// Backup is the feature's own part of a backup, after the keys. It is nil if there is none.
	Backup Backup
}

// Applier changes the state of a feature. It lives as long as the state machine, and only the goroutine
// that applies entries calls it. Readers get immutable snapshots from methods of the concrete type.
//
// If a command fails with an *api.Error, its changes of user keys are rolled back. A feature's rows, its effects on the digest
// and the Applier's own state are not rolled back, so an Applier changes them only once the command can no longer fail. Any other
// error stops the state machine.
type Applier interface {
	// Apply applies a command that has passed Check.
	Apply(*command.Command) (proto.Message, error)
	// Replay applies one step of a journaled command during a restore, after the events of the same backup page. It must not
	// change any user key. If it sets the result more, it has updated the command for the next step, and is called again.
	Replay(*command.Command, *kvpb.BackupPage) (more bool, err error)
	// Load loads the feature's data from a page of a backup. The feature's Verifier has already accepted the page.
	Load(*kvpb.BackupPage) error
}

// Observer is an Applier that also follows the changes of keys. The methods that take muts append
// the feature's own writes.
type Observer interface {
	// EndCommand is called after every command. A failed command has no changes.
	EndCommand(muts []store.Mutation) ([]store.Mutation, error)
	// EndPart is called before EndCommand for a large delete, which can no longer fail. The delete is atomic, but its changes are
	// processed in parts, and each call of either method sees only the next part. A row is still written at most once per
	// command.
	EndPart(muts []store.Mutation) ([]store.Mutation, error)
	// Spilled may follow EndPart. It means that all mutations so far have been written to the store and can be read from view, so
	// the Observer need no longer keep them. Earlier views stay open until the batch ends.
	Spilled(view store.View)
	// EndEntry is called after the last command of a log entry.
	EndEntry(index uint64, muts []store.Mutation) []store.Mutation
	// EndBatch is called when the store has all writes so far.
	EndBatch()
}

// Guard is an Applier that can refuse any command that changes keys.
type Guard interface {
	// Admit is called for a command that has changed keys, before any Observer. An *api.Error rolls back the changes of keys, but
	// nothing else. So Admit must not refuse a command that has also changed a feature's own state.
	Admit() error
}

// Retainer is an Observer that keeps the values that commands replace.
type Retainer interface {
	// WantsValues reports whether the Retainer may read the values that the current command deletes. A large delete then passes
	// on the small values that its scan has read anyway.
	WantsValues() bool
	// Hold returns the oldest timestamp at which the Retainer has yet to read values, or 0. The store must keep the state at that
	// timestamp, even if it has been compacted.
	Hold() store.TS
	// Close is called at the end of every batch, also of one that has failed.
	Close()
}

// CompactionObserver is an Applier that follows compactions.
type CompactionObserver interface {
	// Compact is called for a compaction. index is the log entry that created the revision to which the store is compacted.
	Compact(index uint64) error
}

// Owner is an Applier that can own keys.
type Owner interface {
	// Claims reports whether the feature owns a key that is being created by an addition or by a put with bucket_owned.
	Claims(key []byte) bool
	// TTL returns the time to live of a key that the feature claims, given the one that the request asks for. 0 means none.
	TTL(key []byte, askedMillis int64) int64
}

// Command describes the command that is being applied.
type Command struct {
	TS        store.TS
	Time      int64           // Unix time in nanoseconds; 0 before cluster version 3
	Revision  int64           // the store's revision before the command
	Compacted int64           // the store's compacted revision
	Changes   int             // the number of changes of keys that the command has made so far
	Deferred  int             // the number of further keys that the command will delete when it commits
	Roster    *command.Roster // during a restore, it has version 3 while a command is replayed, and otherwise version 0
	Replayed  bool            // a restore is replaying the command from the journal
}

// CurrentRevision returns the store's revision, which includes the command's own revision once the command has changed a key.
func (c Command) CurrentRevision() int64 { return c.Revision + int64(min(c.Changes+c.Deferred, 1)) }

// Store is what every Applier needs of the state machine.
type Store interface {
	// Command describes the current command.
	Command() Command
	// Digest adds an encoded change of state to the digest by which nodes compare their states. The encoding must begin with a
	// tag that nothing else uses.
	Digest(effect []byte)
	// Journal records c in the journal, as the command that a restore replays in place of the current command.
	Journal(c *command.Command)
}

// Rows writes rows in the format of stored.AppendRow, at most once per key and command.
type Rows interface {
	PutRow(stateKey, tail []byte, words ...uint64)
	DeleteRow(stateKey []byte)
}

// Backup writes and verifies one part of a backup.
type Backup interface {
	// Save adds the feature's data to a page until the page is full. It returns the next cursor, or nil at the end. It starts at
	// the cursor from, which is empty for the first page. Later cursors come from a client, so they may be invalid.
	Save(s State, page Page, from []byte) (next []byte, err error)
	// In reports whether a page contains data of this feature.
	In(*kvpb.BackupPage) bool
	NewVerifier() Verifier
}

// Page is a page of a backup that is being written.
type Page interface {
	Full() bool
	// Add merges p into the page.
	Add(p *kvpb.BackupPage) error
}

// Verifier checks one part of a backup, and refuses content that no cluster could have saved.
type Verifier interface {
	// Verify checks the next page of a backup of the given revision.
	Verify(p *kvpb.BackupPage, revision int64, keys Keys) error
	// Complete returns an error if the feature's data in the pages so far is incomplete.
	Complete() error
}

// Keys reports whether a backup has a live key with this create revision and version.
type Keys func(key []byte, create, version int64) (bool, error)

// AppendEffect encodes a change of state for Store.Digest. It appends the tag, and then each field preceded by its length in 4
// bytes.
func AppendEffect(b []byte, tag byte, fields ...[]byte) []byte {
	b = append(b, tag)
	for _, f := range fields {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(f))), f...)
	}
	return b
}
