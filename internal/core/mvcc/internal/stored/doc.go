// Package stored is the lowest of the state machine's three layers: the formats of the rows in the store, and how to
// read them at a revision. It knows nothing of commands, and it never writes to the store. Package pending collects
// the rows of a batch, and package mvcc decides what they are.
//
// The store keeps versions of each row under timestamps (store.TS), and a store.View shows the rows as of one
// timestamp. So the history of a key is not in the key's row but in that row's versions. To read at a revision, you
// look up the revision's timestamp in the change records, and open a view there.
//
// # One put
//
// Suppose that the first command of log entry 1 has put the key "a" with the value "1" into an empty store. The
// timestamp of that command is 1024, and that of the entry's end is 2047. The store then has four rows:
//
//	state key             TS    type          content
//	'k' "a"               1024  Record        mod 2, create 2, version 1, value "1"
//	'r' revision 2 | 0    1024  ChangeRecord  revision 2 is command 0 of entry 1, and puts "a"
//	'n' ""                1024  Segment       the segment that begins with the empty key has 1 key
//	'm'                   2047  Meta          index 1, revision 2, and the digest
//
// A later put of "a" adds another version of the row 'k' "a". To read "a" at revision 2, RevisionTS finds the change
// record and returns 1024. A Reader with a view as of 1024 then sees only the first version. The Example does this.
//
// layout.go lists all state keys. Every row has a checksum that also covers its key, and a mismatch is an error that
// wraps store.ErrCorrupt.
package stored
