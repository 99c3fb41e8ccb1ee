// Package pending is the middle one of the state machine's three layers: the changes that a batch of commands has
// made and that the store does not have yet. It turns changes into the rows of package stored, lets later commands
// read them, and undoes those of a command that fails. Package mvcc decides which changes a command makes. Only the
// goroutine that applies entries may use a Batch.
//
// A Batch has each change in two forms. The mutations in Output are what the store will get. The Overlay has the same
// changes of user keys, sorted by key and with all their versions, and a Source reads the overlay in front of the
// store.
//
// # One put
//
// The first command of log entry 1 puts the key "a" with the value "1" into an empty store. Package mvcc makes these
// calls, and the Example repeats them:
//
//	call                 effect                                            row that is added
//	Begin(1024)          marks the place to which Rollback returns
//	Src.Head("a")        finds no key, so the put creates it
//	Write(version)       reads through Src now see "a"                     'k' "a" at 1024
//	Src.Overlay.Keep()   the command can no longer be rolled back
//	Segments.Count       the first segment has one more key
//	KeepChanges(2)       the open change record has revision 2
//	CloseChanges         the entry ends; its revisions share the record    'r' revision 2 | 0 at 1024
//	WriteSegments        each changed segment is written once per entry    'n' "" at 1024
//
// Package mvcc also gives the change to the Digest, adds the meta row, and writes all rows at once. It then copies
// the newest versions into Hot, so that the next put of "a" need not read the store.
package pending
