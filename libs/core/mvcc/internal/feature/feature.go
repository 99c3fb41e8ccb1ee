// Package feature is the contract between the state machine and the features that are built on its keys
// and revisions. A feature is a package with a Definition and an Applier, and one line in the list in
// mvcc's features.go. It declares the methods that it needs of the state machine, and does not import it.
package feature

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Definition is the part of a feature that needs no state.
type Definition struct {
	// Owns reports whether the feature applies a command.
	Owns func(*command.Command) bool
	// Check refuses a command of the feature that is invalid in any state.
	Check func(*command.Command) *api.Error
	// Replayable reports whether a restore accepts a command of the feature from the journal.
	Replayable func(*command.Command) bool
	// Temporary, if not nil, reports whether one of the feature's errors ends by itself. Such an error is not
	// remembered with a message id, so that a retry can succeed.
	Temporary func(error) bool
	// Purges, if not nil, returns the keys whose values a successful command of the feature has purged, or
	// false. The state machine then removes those values from the remembered replies.
	Purges func(c *command.Command, resp proto.Message, members *command.Roster) (Purged, bool)
	// Backup is the feature's own part of a backup, after the keys. It is nil if there is none.
	Backup Backup
}

// Applier changes the state of a feature. It lives as long as the state machine, and only the goroutine
// that applies entries calls it. Readers get immutable snapshots from methods of the concrete type.
//
// Changes of keys are rolled back if a command fails with an *api.Error. Rows, digests and the Applier's
// own state are not, so it changes them last. Any other error stops the state machine.
type Applier interface {
	// Apply applies a command that has passed Check.
	Apply(*command.Command) (proto.Message, error)
	// Replay applies one step of the command of a page's journal entry, after the page's events. It
	// must not change any key. With more, it has advanced the command, and is called again.
	Replay(*command.Command, *kvpb.BackupPage) (more bool, err error)
	// Load loads the feature's part of a page, which its Verifier has accepted.
	Load(*kvpb.BackupPage) error
}

// Observer is an Applier that also follows the changes of keys. The methods that take muts append
// the feature's own writes.
type Observer interface {
	// EndCommand is called after every command; one that has failed has no changes.
	EndCommand(muts []store.Mutation) ([]store.Mutation, error)
	// EndPart precedes EndCommand for a large delete, which can no longer fail. Each of these calls
	// sees only the next part of its changes. A row is still written at most once per command.
	EndPart(muts []store.Mutation) ([]store.Mutation, error)
	// Spilled may follow EndPart: view has all of muts, which the Observer need no longer keep. Earlier
	// views stay open until the batch ends.
	Spilled(view store.View)
	// EndEntry is called after the last command of a log entry.
	EndEntry(index uint64, muts []store.Mutation) []store.Mutation
	// EndBatch is called when the store has all writes so far.
	EndBatch()
}

// Guard is an Applier that can refuse the commands of others.
type Guard interface {
	// Admit is called for a command that has changed keys, before any Observer. An *api.Error rolls
	// those changes back, so it must not refuse a command that changes anything else of a feature.
	Admit() error
}

// Retainer is an Observer that keeps the values that commands replace.
type Retainer interface {
	// WantsValues reports whether it may read the values that the current command deletes. A large delete
	// then passes on the small values that its scan has read anyway.
	WantsValues() bool
	// Written returns about how many bytes of rows it has added to the batch. Too many end the batch.
	Written() int
	// Hold returns the oldest TS as of which it has yet to read values, or 0. The store must keep that state,
	// even if it has been compacted.
	Hold() store.TS
	// Close is called at the end of every batch, also of one that has failed.
	Close()
}

// CompactionObserver is an Applier that follows compactions.
type CompactionObserver interface {
	// Compact is called for a compaction to a revision that the log entry with this index has made.
	Compact(index uint64) error
}

// Owner is an Applier that can own keys.
type Owner interface {
	// Claims reports whether the feature owns a key that a put with bucket_owned creates now.
	Claims(key []byte) bool
}

// Command describes the command that is being applied.
type Command struct {
	TS        store.TS
	Time      int64           // Unix time in nanoseconds; 0 before cluster version 3
	Revision  int64           // the store's, before the command
	Compacted int64           // the store's
	Changes   int             // of keys, so far
	Deferred  int             // further keys, which it deletes when it commits
	Roster    *command.Roster // of version 3 during a replay, and without a version in the rest of a restore
	Replayed  bool            // by a restore
}

// CurrentRevision includes the command's own revision once it has changed a key.
func (c Command) CurrentRevision() int64 { return c.Revision + int64(min(c.Changes+c.Deferred, 1)) }

// Store is what every Applier needs of the state machine.
type Store interface {
	// Command describes the current command.
	Command() Command
	// Digest adds an effect to the digest of the state. It begins with a tag that nothing else uses.
	Digest(effect []byte)
	// Journal makes a restore replay c in place of the current command.
	Journal(c *command.Command)
}

// Rows writes rows in the format of package row, at most once per key and command.
type Rows interface {
	PutRow(stateKey, tail []byte, words ...uint64)
	DeleteRow(stateKey []byte)
}

// Backup writes and verifies one part of a backup.
type Backup interface {
	// Save adds to a page until it is full, from a cursor on, which is empty at first and comes from a
	// client. It returns the next cursor, or nil at the end.
	Save(s State, page Page, from []byte) (next []byte, err error)
	// In reports whether a page has anything of this part.
	In(*kvpb.BackupPage) bool
	NewVerifier() Verifier
}

// Page is a page of a backup that is being written.
type Page interface {
	Full() bool
	// Add merges p into the page.
	Add(p *kvpb.BackupPage) error
}

// Verifier refuses what no cluster could have saved in one part of a backup.
type Verifier interface {
	// Verify checks the next page of a backup of the given revision.
	Verify(p *kvpb.BackupPage, revision int64, keys Keys) error
	// Complete reports whether the part may end here.
	Complete() error
}

// Keys reports whether a backup has a live key with this create revision and version.
type Keys func(key []byte, create, version int64) (bool, error)

// AppendEffect appends an effect for a digest: the tag, then each field after its length in 4 bytes.
func AppendEffect(b []byte, tag byte, fields ...[]byte) []byte {
	b = append(b, tag)
	for _, f := range fields {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(f))), f...)
	}
	return b
}
