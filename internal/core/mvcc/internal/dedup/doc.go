// Package dedup remembers the replies to commands that have a message id, so that a repeated command gets the first
// reply and takes effect only once. The remembered replies are part of the replicated state: every node has the same
// ones, and evicts them at the same log entry.
//
// Each remembered id has a number, which counts up from 0, and a slot, which holds the id and the reply. The Window
// is the ids with the numbers from its tail up to, but not including, its head. The slots that one log entry adds
// share a record, which is one row in the store. The record's key is the number of its first slot, and a slot's place
// is the number of slots before it in its record.
//
// # Example
//
// The window holds 3 ids. Entry 1 has commands with the ids A and B, entry 2 has C and D, and entry 3 has E:
//
//	after    tail  head  rows                          remembered
//	entry 1  0     2     'd' 0: A B                    A B
//	entry 2  1     4     'd' 0: A B, 'd' 2: C D        B C D
//	entry 3  2     5     'd' 2: C D, 'd' 4: E          C D E
//
// After entry 2, A has been evicted, and a command with that id would run again. Its slot is still stored, because a
// record is deleted only together with its last id. From cluster version 6 on, old ids are evicted later than this:
// see growth.go. The ids that relays add have a second window: see added.go.
//
// Memory has only a hash of each id. A lookup reads the slots whose hash matches, and compares their ids. slot.go and
// brief.go have the formats, and purge.go removes purged values from the replies.
package dedup
